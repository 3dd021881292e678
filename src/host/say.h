/* say.h - the format and the levels of the node's log. */
#ifndef HOST_SAY_H
#define HOST_SAY_H

struct conf;
struct host_say_flags {
	const char *level; /* of --log-level; NULL: not given */
	bool env;          /* --env: log4j's variables count */
};

/* Before the configuration is read: the text format, with the levels of the command line and the environment. */
void host_say_begin(struct host_say_flags);
/* After it is read. Without a conf, this only reports unknown names on the command line and in the environment. */
void host_say_configure(struct host_say_flags, const struct conf *);
/* Switches to the JSON format. Call it before other threads log. */
void host_say_json(int32_t node_id);
/* Logs the event ring, one event in a line. */
void host_say_events(void);
#endif
