/* one.h - one whole node in the simulator's world, and somebody who asks it.
 *
 * It is a broker and the only controller. Its world is quiet: nothing fails, and time passes only while it is waited
 * for. There is one at a time. */
#ifndef SIM_ONE_H
#define SIM_ONE_H
#include "base/say.h"
#include "protocol/codec.h"
#include "tests/sim/world/sim.h"

struct access_book;
struct core;
struct node;
struct sim_client;

enum { ONE_BROKER, ONE_CONTROLLER }; /* its listeners */
enum { ONE_SECOND = 1000000 };

extern uint64_t one_seed; /* of the next one's world; 1 */
extern uint32_t one_dirs; /* how many directories it has, 1 or 2; 1 */

/* Starts it on an empty disk, ready for clients; what it says goes to the sink. A check fails where it does not. */
void one_start(rk_sink *);
/* The same with one more "key=value". False: it is refused, and *why says how; or it is not ready within a minute, and
 * one_stop is for that one too. */
bool one_start_with(rk_sink *, const char *pair, const char **why);
void one_stop(void);
bool one_again(bool power); /* kill -9, or a power cut, and a new start. False: it is not ready within a minute */
const char *one_dir(uint32_t); /* of the two, whether it has the second or not */

/* Sends a request as the client "app" and waits for the answer, which lives until one_stop; NULL: the connection was
 * closed instead. */
void *one_ask(int listener, int16_t key, int16_t version, const void *req);
/* The last answer's bytes have this in them. */
bool one_said(const char *word);
bool one_connected(int listener);
void one_pass(int64_t us);
int64_t one_wall_ms(void);

void one_book(struct access_book *); /* who may do what from now on; the caller's */
struct core *one_core(void);
struct node *one_node(void);
struct sim *one_sim(void);
void one_dial(struct sim_client *); /* somebody else, at the broker's listener */
struct rk_arena *one_arena(void);
/* All that a request could change in one number: ends and beginnings of the logs, the metadata's too. */
uint64_t one_state(void);
#endif
