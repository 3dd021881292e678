/* mirror.h - the numbers in rookery's mirroring APIs. They are on the wire, so they never change. */
#ifndef KP_MIRROR_H
#define KP_MIRROR_H

/* The keys of rookery's private APIs. They are the last rows of kp_apis. */
enum { KP_PRIVATE_KEY_MIN = 1279, KP_PRIVATE_KEYS = 15 };

/* In an array by API key, the private keys follow Kafka's. */
enum { KP_KAFKA_SLOTS = 128, KP_KEY_SLOTS = KP_KAFKA_SLOTS + KP_PRIVATE_KEYS };

/* -1: the key has no slot. */
static inline int
kp_key_slot(int16_t key)
{
	if (key < KP_KAFKA_SLOTS)
		return key < 0 ? -1 : key;
	int index = key - KP_PRIVATE_KEY_MIN;
	return index >= 0 && index < KP_PRIVATE_KEYS ? KP_KAFKA_SLOTS + index : -1;
}

static inline int16_t
kp_slot_key(int slot)
{
	return (int16_t)(slot < KP_KAFKA_SLOTS ? slot : slot - KP_KAFKA_SLOTS + KP_PRIVATE_KEY_MIN);
}

/* AlterMirror.action. Except for START, patterns select the mirror's topics by source name or local name. If topic_ids
 * is not null, it selects them instead. A request takes effect as a whole or not at all. */
enum kp_mirror_action {
	KP_MIRROR_CREATE = 1, /* with configs */
	KP_MIRROR_ALTER,      /* sets configs; a null value removes the key */
	KP_MIRROR_DELETE,     /* only if all its topics are stopped */
	KP_MIRROR_START,      /* adds patterns to topics.started, and exclude to topics.exclude */
	KP_MIRROR_STOP,
	KP_MIRROR_PAUSE,
	KP_MIRROR_RESUME,
	KP_MIRROR_RECOVER,    /* raises leader epochs, so that failed partitions try again; see accept_loss */
	KP_MIRROR_CONFIRM,    /* lets stopped topics apply their unconfirmed configs (src/meta/mirror.h) */
};

/* UpdateMirrorTopics.topics.operation. source_epoch is the highest leader epoch of the source's partitions. */
enum kp_mirror_update {
	KP_UPDATE_CREATE = 1,   /* a new topic, MIRRORING */
	KP_UPDATE_SYNC,         /* grows a topic that is not stopped to partition_count, and sets or removes configs */
	KP_UPDATE_RAISE_EPOCHS, /* for the partitions that the sender leads in leader_epoch; skips the others */
	KP_UPDATE_CLAIM,        /* an ordinary topic becomes PENDING */
	KP_UPDATE_CONFIRM,      /* PENDING becomes MIRRORING, because all its replicas are empty */
	KP_UPDATE_RELEASE,      /* PENDING becomes ordinary again */
	KP_UPDATE_FAIL_BACK,    /* an ordinary or stopped topic becomes MIRRORING, given the source's boundary_epoch */
	KP_UPDATE_ALIGNED,      /* sets the topic's flag of that name (src/meta/mirror.h) */
	KP_UPDATE_LAGGED,       /* the same, if one of the partitions is still in leader_epoch */
	KP_UPDATE_FAIL_BACK_KEEPING, /* FAIL_BACK, and sets mirror.keep.history first */
	KP_UPDATE_UNDO_STOP,    /* a topic that was stopped with this boundary_epoch becomes MIRRORING again */
	KP_UPDATE_READ_ONLY,    /* sets mirror.read.only on a topic that could fail back, or undo its stop */
	KP_UPDATE_TRUNCATE,     /* RAISE_EPOCHS, and records each partition's truncation as pending */
	KP_UPDATE_REVIEWED,     /* no offsets are left from before the switch that boundary_epoch identifies */
	KP_UPDATE_CONFIRM_CONFIGS, /* as KP_MIRROR_CONFIRM, for the stop with this boundary_epoch */
	KP_UPDATE_BEHIND,       /* stores behind_since_ms (src/meta/mirror/behind.h) */
};

/* OffsetFetch.groups.topics.partitions.origin */
enum kp_offset_origin { KP_ORIGIN_UNKNOWN, KP_ORIGIN_OWN, KP_ORIGIN_COPY };

/* PartitionRecord.truncation */
enum kp_truncation {
	KP_TRUNCATION_NONE,
	KP_TRUNCATION_TAIL, /* drops the records from the offset on */
	KP_TRUNCATION_ALL,  /* drops all records, and continues at the offset */
};

/* True if the operation makes a mirror of a topic that may have records of its own. */
static inline bool
kp_update_fails_back(int operation)
{
	return operation == KP_UPDATE_FAIL_BACK || operation == KP_UPDATE_FAIL_BACK_KEEPING
	    || operation == KP_UPDATE_UNDO_STOP;
}

/* SyncMirror.mode. Except for CHECK, other brokers than the coordinator return NOT_COORDINATOR. */
enum kp_sync_mode {
	KP_SYNC_STATUS = 1, /* the results of the latest rounds, without contacting the source */
	KP_SYNC_CHECK,      /* tries the source with configs on top of the stored ones, if any; changes nothing */
	KP_SYNC_PLAN,       /* what starting the patterns would do; changes nothing */
	KP_SYNC_RUN,        /* a full round now; reports the topics that match the patterns */
	KP_SYNC_FAIL_BACK,  /* as RUN, and converts the matching topics whose verdict is FAIL_BACK */
	KP_SYNC_CUTOVER,    /* compares the matching topics' ends with the source's, and syncs the offsets once more */
};

/* SyncMirror.topics.verdict */
enum kp_sync_verdict {
	KP_VERDICT_NEW = 1,   /* will be created, or is empty and will be adopted */
	KP_VERDICT_MIRRORED,
	KP_VERDICT_STOPPED,   /* records: how many offsets only the source has, or -1 if that is unknown */
	KP_VERDICT_SKIPPED,   /* on purpose, for example because it would loop */
	KP_VERDICT_REFUSED,
	KP_VERDICT_FAIL_BACK, /* records: how many offsets a fail-back, or undo_stop, would drop here */
	KP_VERDICT_CAUGHT_UP, /* CUTOVER: no lag and no open transaction, before and after the offsets were synced */
	KP_VERDICT_BEHIND,    /* CUTOVER: records is the lag, or -1 if it is unknown */
};

/* SyncMirror.topics.source_access, in a CUTOVER */
enum kp_source_access {
	KP_ACCESS_UNKNOWN,     /* a leader at the source did not respond */
	KP_ACCESS_UNSUPPORTED, /* the source has no mirror.read.only, or its topic is a running mirror */
	KP_ACCESS_DENIED,      /* it refused to describe or to set that config */
	KP_ACCESS_WRITABLE,
	KP_ACCESS_READ_ONLY,   /* every leader has confirmed it */
};

/* SyncMirror.problems.kind */
enum kp_sync_problem {
	KP_PROBLEM_UNREACHABLE = 1, /* a bootstrap address or an advertised address */
	KP_PROBLEM_AUTHENTICATION,  /* TLS or SASL */
	KP_PROBLEM_AUTHORIZATION,
	KP_PROBLEM_CLUSTER_ID,
	KP_PROBLEM_TOPIC,
	KP_PROBLEM_CONFIG,
	KP_PROBLEM_OFFSETS,         /* a group's offsets could not be read or written */
	KP_PROBLEM_ACTIVE_HERE,     /* a group has members in this cluster, so its offsets are left alone */
	KP_PROBLEM_ACTIVE_AT_SOURCE, /* CUTOVER: a group that reads the topics still has members at the source */
	KP_PROBLEM_ACL,
	KP_PROBLEM_REDELIVERY,      /* CUTOVER: a share group will get acknowledged records again */
	KP_PROBLEM_SOURCE_AHEAD,    /* the source of a stopped topic has records that were not copied */
};
#endif
