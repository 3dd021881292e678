/* cl_look.c - what lies on the simulated disks: a partition's batches, as they are cached or as a power cut would
 * leave them. See cluster.h. The node is not asked: its files are read past it.
 *
 * Every acknowledgement and every replica fetch leads to a look, so folder listings, batch positions and the journal's
 * contents are cached. The disk's version numbers say when a cached entry is stale. */
#include "storage/log/log_in.h"
#include "tests/sim/cluster/cluster.h"

enum { INDEXES = 128, JOURNAL_BLOCKS = 64 };

struct segment {
	struct sim_inode *inode;
	int64_t base;
	struct folder *folder;
};

struct copy { /* of batches, in the journal's durable bytes */
	uint64_t tag;
	int64_t base; /* of the segment */
	uint64_t pos, len, at;
};

struct copies {
	struct copy *at;
	uint32_t count, cap;
};

struct folder { /* of one partition in one log directory, cached or durable */
	struct folder *next;
	const struct cl_part *part;
	uint32_t dir;
	bool safe;
	char path[160];
	uint64_t hash;                   /* of the path */
	uint64_t names, journal_changes; /* the versions that this entry reflects */
	struct segment *at;
	uint32_t count, cap;
	struct segment swap; /* a compacted segment that recovery puts in place; its inode is NULL if there is none */
	struct st_tag tag;
	uint64_t manifest_version;
	const struct sim_inode *journal;
	struct copies copies; /* those with the tag */
	uint32_t last_copy;
};

struct journal {
	uint64_t hash, names; /* of the directory's path; the version of its list */
	const struct sim_inode *inode; /* NULL: there is none */
	uint8_t secret[8];
	uint64_t changes, version, syncs; /* the latter two: of the inode, when it was read */
	struct block {
		uint8_t head[ST_WRITE_HEAD];
		bool torn; /* it has the secret but not its checksum, so it is read again */
		struct copies copies;
	} block[JOURNAL_BLOCKS];
};

struct index { /* the sound batches at the start of a segment file */
	uint64_t version;
	struct place {
		int64_t last;
		uint64_t end;
	} *at;
	uint32_t count, cap;
};

struct manifest {
	uint64_t hash, names; /* as in struct journal */
	const struct sim_inode *inode[ST_COPIES];
	uint64_t version;     /* of those, when it was read */
	struct tagged {
		uint64_t folder; /* the hash of its path */
		struct st_tag tag;
	} *at;
	uint32_t count, cap;
};

struct cl_disk_cache {
	struct manifest manifest[2][2]; /* by directory; cached and durable */
	struct folder *folders[64]; /* by partition number */
	struct journal journal[2];  /* by directory */
	struct index index[2][INDEXES];
};

static void
file(void *arg, const char *path, struct sim_inode *inode, uint64_t size)
{
	struct folder *f = arg;
	size_t n = strlen(path);

	(void)size;
	if (n >= 29 && strcmp(path + n - 9, ".log.swap") == 0)
		f->swap = (struct segment){ inode, strtoll(path + n - 29, NULL, 10), f };
	if (n < 24 || strcmp(path + n - 4, ".log") != 0)
		return;
	*(struct segment *)rk_mem_room((void **)&f->at, f->count, &f->cap, sizeof *f->at) =
	    (struct segment){ inode, strtoll(path + n - 24, NULL, 10), f };
	f->count++;
}

static int
by_base(const void *a, const void *b)
{
	const struct segment *x = a, *y = b;

	return x->base < y->base ? -1 : x->base > y->base;
}

/* --- the manifest, read without faults and without a trace in the run */

struct reader {
	struct rk_env env;
	struct sim_disk *disk;
	bool safe;
};

struct peeked {
	struct rk_file file;
	struct sim_inode *inode;
};

static enum rk_err
peek_open(struct rk_env *e, const char *path, enum rk_open how, struct rk_file **out)
{
	struct sim_inode *inode;
	enum rk_err err = sim_disk_open(rk_of(e, struct reader, env)->disk, path, how, &inode);

	rk_assert(how == RK_OPEN_READ);
	if (err != RK_OK)
		return err;
	struct peeked *f = rk_new(struct peeked);
	*f = (struct peeked){{.env = e}, inode};
	*out = &f->file;
	return RK_OK;
}

static void
peek_drop(struct rk_file *f)
{
	sim_inode_drop(rk_of(f->env, struct reader, env)->disk, rk_of(f, struct peeked, file)->inode);
	rk_mem_put(rk_of(f, struct peeked, file));
}

static enum rk_err
peek_size(struct rk_file *f, uint64_t *size)
{
	*size = sim_inode_size(rk_of(f, struct peeked, file)->inode);
	return RK_OK;
}

static enum rk_err
peek_read(struct rk_file *f, uint64_t pos, void *to, uint32_t len)
{
	const struct sim_inode *inode = rk_of(f, struct peeked, file)->inode;
	bool safe = rk_of(f->env, struct reader, env)->safe;

	if (sim_inode_peek(inode, safe, pos, to, len))
		return RK_OK;
	uint32_t durable = 0; /* the file's durable size may be less */
	for (uint32_t step = 1u << 30; step > 0; step /= 2)
		if (durable + step < len && sim_inode_peek(inode, safe, pos, to, durable + step))
			durable += step;
	memset((char *)to + durable, 0, len - durable);
	return RK_OK;
}

static enum rk_err
peek_list(struct rk_env *e, const char *path, rk_entry *fn, void *arg)
{
	return sim_disk_list(rk_of(e, struct reader, env)->disk, path, fn, arg);
}

static int64_t
no_time(struct rk_env *e)
{
	(void)e;
	return 0;
}

void
cl_look_manifest(struct cl_node *n, const char *dir, bool safe, void (*fn)(void *arg, struct st_dir *), void *arg)
{
	static const struct rk_world calls = {.now_ms = no_time, .file_open = peek_open, .file_drop = peek_drop,
	    .file_size = peek_size, .file_read = peek_read, .dir_list = peek_list};
	struct reader reader = {{.world = &calls}, n->disk, safe};
	struct st_dir *d;

	if (st_dir_inspect(&reader.env, dir, ST_LOAD_READ_ONLY, &d) == RK_OK)
		fn(arg, d);
	st_dir_close(d);
}

static void
find_manifest(void *arg, const char *path, struct sim_inode *inode, uint64_t size)
{
	const char *copy = rk_after_prefix(strrchr(path, '/') + 1, ST_FILE_MANIFEST);

	(void)size;
	if (copy != NULL && strlen(copy) == 1)
		((struct manifest *)arg)->inode[*copy == '1'] = inode;
}

static void
collect_tags(void *arg, struct st_dir *d)
{
	struct manifest *m = arg;
	char path[PATH_MAX];

	m->count = 0;
	for (const struct st_entry *e = NULL; (e = st_entry_after(d, e)) != NULL;) {
		int len = e->tag.number == 0 ? 0 : snprintf(path, sizeof path, "%s/%s-%d", d->path, e->topic, e->partition);
		if (len > 0)
			*(struct tagged *)rk_mem_room((void **)&m->at, m->count++, &m->cap, sizeof *m->at) =
			    (struct tagged){ rk_hash(path, (size_t)len, 0), e->tag };
	}
}

static void
take_tag(struct cl_node *n, struct folder *f)
{
	struct manifest *m = &n->cache->manifest[f->dir][f->safe];
	const char *dir = f->dir == 0 ? n->data : n->second;
	uint64_t versions[ST_COPIES][2] = { { 0 } };

	if (m->hash == 0)
		m->hash = rk_hash(dir, strlen(dir), 0);
	if (m->names != sim_disk_version(n->disk, f->safe, m->hash)) {
		m->names = sim_disk_version(n->disk, f->safe, m->hash);
		m->inode[0] = m->inode[1] = NULL;
		sim_disk_each(n->disk, f->safe, dir, find_manifest, m);
	}
	for (uint32_t i = 0; i < ST_COPIES; i++)
		if (m->inode[i] != NULL) {
			versions[i][0] = sim_inode_version(m->inode[i]);
			versions[i][1] = sim_inode_syncs(m->inode[i]);
		}
	uint64_t version = rk_hash(versions, sizeof versions, 0);
	if (m->version != version) {
		m->version = version;
		if (m->inode[0] == NULL && m->inode[1] == NULL)
			m->count = 0;
		else /* an unreadable directory keeps its tags */
			cl_look_manifest(n, dir, f->safe, collect_tags, m);
	}
	if (f->manifest_version == version)
		return;
	f->manifest_version = version;
	f->journal_changes = UINT64_MAX;
	f->tag.number = f->copies.count = 0;
	for (uint32_t i = 0; i < m->count; i++)
		if (m->at[i].folder == f->hash)
			f->tag = m->at[i].tag;
}

/* --- the journal, read by its description (storage/commit/ring.h) and not by the node's code */

static void
add_copy(struct copies *to, struct copy c)
{
	*(struct copy *)rk_mem_room((void **)&to->at, to->count++, &to->cap, sizeof c) = c;
}

static void
find_journal(void *arg, const char *path, struct sim_inode *inode, uint64_t size)
{
	(void)size;
	if (strcmp(strrchr(path, '/') + 1, ST_FILE_JOURNAL) == 0)
		((struct journal *)arg)->inode = inode;
}

static void
read_write(struct block *b, const struct sim_inode *inode, uint64_t at)
{
	static uint8_t w[ST_WRITE_MAX];
	uint32_t len = rk_get32(b->head + 12);

	b->torn = len < ST_WRITE_HEAD || len > sizeof w || !sim_inode_peek(inode, true, at, w, len)
	    || rk_get32(w + 8) != st_journal_crc(w, len);
	for (uint32_t in = ST_WRITE_HEAD; !b->torn && in < len; in += ST_COPY_HEAD + rk_get32(w + in + 12))
		add_copy(&b->copies, (struct copy){ rk_get64(w + in), -1, rk_get32(w + in + 8), rk_get32(w + in + 12),
		    at + in + ST_COPY_HEAD });
}

static void
read_journal(struct journal *j, const struct sim_inode *inode)
{
	uint8_t head[ST_JOURNAL_HEAD] = { 0 };

	if (j->version == sim_inode_version(inode) && j->syncs == sim_inode_syncs(inode))
		return;
	j->version = sim_inode_version(inode);
	j->syncs = sim_inode_syncs(inode);
	(void)sim_inode_peek(inode, true, 0, head, sizeof head);
	rk_assert(rk_get64(head + 32) <= JOURNAL_BLOCKS * RK_BLOCK);
	bool fresh = memcmp(j->secret, head + 24, 8) != 0;
	memcpy(j->secret, head + 24, 8);
	for (uint32_t i = 1; i < JOURNAL_BLOCKS; i++) {
		struct block *b = &j->block[i];
		uint8_t now[ST_WRITE_HEAD] = { 0 };
		bool there = sim_inode_peek(inode, true, (uint64_t)i * RK_BLOCK, now, sizeof now);
		if (!fresh && !b->torn && memcmp(now, b->head, sizeof now) == 0)
			continue;
		memcpy(b->head, now, sizeof now);
		b->copies.count = 0;
		b->torn = false;
		j->changes++;
		if (there && memcmp(now, j->secret, 8) == 0)
			read_write(b, inode, (uint64_t)i * RK_BLOCK);
	}
}

static void
take_copies(struct cl_node *n, struct folder *f)
{
	struct journal *j = &n->cache->journal[f->dir];
	const char *dir = f->dir == 0 ? n->data : n->second;

	if (j->hash == 0)
		j->hash = rk_hash(dir, strlen(dir), 0);
	if (j->names != sim_disk_version(n->disk, true, j->hash)) {
		j->names = sim_disk_version(n->disk, true, j->hash);
		j->inode = NULL;
		sim_disk_each(n->disk, true, dir, find_journal, j);
	}
	f->journal = j->inode;
	if (f->journal == NULL) {
		f->copies.count = 0;
		f->journal_changes = UINT64_MAX;
		return;
	}
	read_journal(j, f->journal);
	if (f->journal_changes == j->changes)
		return;
	f->journal_changes = j->changes;
	f->copies.count = 0;
	for (const struct block *b = j->block; b < j->block + JOURNAL_BLOCKS; b++)
		for (uint32_t k = 0; k < b->copies.count; k++)
			if (f->tag.number == b->copies.at[k].tag) {
				add_copy(&f->copies, b->copies.at[k]);
				f->copies.at[f->copies.count - 1].base = f->tag.segment;
			}
}

static bool
peek(const struct segment *s, bool safe, uint64_t pos, void *to, uint32_t len)
{
	struct folder *f = s->folder;

	for (uint32_t n = 0, i = f->last_copy; n < f->copies.count; n++, i++) {
		const struct copy *c = &f->copies.at[i = i < f->copies.count ? i : 0];
		if (c->base == s->base && c->pos <= pos && pos + len <= c->pos + c->len) {
			f->last_copy = i;
			return sim_inode_peek(f->journal, true, c->at + pos - c->pos, to, len);
		}
	}
	return sim_inode_peek(s->inode, safe, pos, to, len);
}

/* --- batches */

/* A whole batch at pos, or NULL; the caller frees it. Files that are reserved end in zeros. */
static uint8_t *
batch_at(const struct segment *s, uint64_t pos, bool safe)
{
	uint8_t head[KP_BATCH_HEAD];

	if (!peek(s, safe, pos, head, sizeof head) || kp_batch_magic(head) != 2
	    || kp_batch_bytes(head) < KP_BATCH_HEAD || kp_batch_bytes(head) > 1 << 20)
		return NULL;
	uint8_t *b = rk_mem_get((size_t)kp_batch_bytes(head));
	if (peek(s, safe, pos, b, (uint32_t)kp_batch_bytes(head))
	    && kp_batch_check(b, (size_t)kp_batch_bytes(head)) == RK_OK)
		return b;
	rk_mem_put(b);
	return NULL;
}

/* The size of the batch whose head is at pos and whose end is at or below from; 0: this one is wanted, or none. */
static uint64_t
skip(const struct segment *s, uint64_t pos, int64_t from, bool safe, int64_t next)
{
	uint8_t head[KP_BATCH_HEAD];

	if (!peek(s, safe, pos, head, sizeof head) || kp_batch_magic(head) != 2 || kp_batch_base(head) < next
	    || kp_batch_bytes(head) < KP_BATCH_HEAD || kp_batch_last(head) >= from)
		return 0;
	return (uint64_t)kp_batch_bytes(head);
}

/* The position behind the batches of the file itself that are known to end below from. */
static uint64_t
indexed(struct cl_disk_cache *cache, const struct segment *s, int64_t from, bool safe)
{
	uint64_t version = sim_inode_version(s->inode);
	struct index *x = &cache->index[safe][version % INDEXES];
	struct folder no_journal = { .count = 0 };
	const struct segment own = { s->inode, s->base, &no_journal };
	uint32_t lo = 0, hi;

	if (x->version != version)
		x->count = 0;
	x->version = version;
	struct place at = x->count > 0 ? x->at[x->count - 1] : (struct place){ -1, 0 };
	for (uint8_t *b; at.last + 1 < from && (b = batch_at(&own, at.end, safe)) != NULL;) {
		bool follows = kp_batch_base(b) > at.last;
		at = (struct place){ kp_batch_last(b), at.end + (uint64_t)kp_batch_bytes(b) };
		rk_mem_put(b);
		if (!follows)
			break;
		*(struct place *)rk_mem_room((void **)&x->at, x->count++, &x->cap, sizeof at) = at;
	}
	for (hi = x->count; lo < hi;)
		if (x->at[lo + (hi - lo) / 2].last < from)
			lo += (hi - lo) / 2 + 1;
		else
			hi = lo + (hi - lo) / 2;
	return lo == 0 ? 0 : x->at[lo - 1].end;
}

uint64_t
cl_batch_hash(const uint8_t *b)
{
	uint64_t all[3] = { sim_batch_hash(b), (uint64_t)kp_batch_producer(b), (uint16_t)kp_batch_producer_epoch(b) };

	return (kp_batch_attr(b) & KP_ATTR_CONTROL) == 0 ? all[0] : rk_hash(all, sizeof all, 1);
}

/* -1: the caller has enough; 0: hangs together no more; 1: read to its end. */
static int
segment(const struct segment *s, uint64_t pos, int64_t from, bool safe, int64_t *next, cl_look_fn *fn, void *arg)
{
	uint64_t n;

	while ((n = skip(s, pos, from, safe, *next)) > 0)
		pos += n;
	for (uint8_t *b; (b = batch_at(s, pos, safe)) != NULL; rk_mem_put(b)) {
		struct cl_batch c = { kp_batch_base(b), kp_batch_count(b), kp_batch_epoch(b), kp_batch_sequence(b),
			kp_batch_producer(b), cl_batch_hash(b), kp_batch_producer_epoch(b), kp_batch_attr(b) & KP_ATTR_CONTROL, b };
		pos += (uint64_t)kp_batch_bytes(b);
		if (c.base < *next) {
			rk_mem_put(b);
			return 0;
		}
		*next = kp_batch_last(b) + 1;
		if (*next > from && !fn(arg, &c)) {
			rk_mem_put(b);
			return -1;
		}
	}
	return 1;
}

static void
list(struct cl_node *n, struct folder *f)
{
	f->count = f->copies.count = 0;
	f->swap.inode = NULL;
	f->journal_changes = UINT64_MAX;
	sim_disk_each(n->disk, f->safe, f->path, file, f);
	if (f->count > 0)
		qsort(f->at, f->count, sizeof *f->at, by_base);
}

static struct folder *
folder_in(struct cl_node *n, uint32_t dir, const struct cl_part *p, bool safe)
{
	if (n->cache == NULL)
		n->cache = rk_new(struct cl_disk_cache);
	struct folder **at = &n->cache->folders[p->number % rk_countof(n->cache->folders)];

	while (*at != NULL && ((*at)->part != p || (*at)->dir != dir || (*at)->safe != safe))
		at = &(*at)->next;
	if (*at == NULL) {
		*at = rk_new(struct folder);
		**at = (struct folder){ .part = p, .dir = dir, .safe = safe };
		int len = snprintf((*at)->path, sizeof (*at)->path, "%s/%s-%d", dir == 0 ? n->data : n->second, p->topic->name,
		    p->index);
		(*at)->hash = rk_hash((*at)->path, (size_t)len, 0);
	}
	struct folder *f = *at;
	uint64_t names = sim_disk_version(n->disk, safe, f->hash);
	if (f->names != names)
		list(n, f);
	f->names = names;
	if (f->count > 0)
		take_tag(n, f);
	if (f->count > 0 && f->tag.number != 0)
		take_copies(n, f);
	return f;
}

void
cl_look_free(struct cl_node *n)
{
	struct cl_disk_cache *c = n->cache;

	if (c == NULL)
		return;
	for (uint32_t i = 0; i < rk_countof(c->folders); i++)
		for (struct folder *f = c->folders[i], *next; f != NULL; f = next) {
			next = f->next;
			rk_mem_put(f->at);
			rk_mem_put(f->copies.at);
			rk_mem_put(f);
		}
	for (uint32_t k = 0; k < 2; k++) {
		rk_mem_put(c->manifest[k][false].at);
		rk_mem_put(c->manifest[k][true].at);
		for (uint32_t i = 0; i < JOURNAL_BLOCKS; i++)
			rk_mem_put(c->journal[k].block[i].copies.at);
		for (uint32_t i = 0; i < INDEXES; i++)
			rk_mem_put(c->index[k][i].at);
	}
	rk_mem_put(c);
	n->cache = NULL;
}

static bool
walk(struct cl_node *n, const struct folder *f, int64_t from, cl_look_fn *fn, void *arg)
{
	bool compacted = f->part->topic->compacted || from < f->part->deleted;
	int64_t next = 0;
	int how = 1;
	uint32_t i = 0;

	while (i + 1 < f->count && f->at[i + 1].base <= from)
		i++;
	for (; i < f->count && how > 0; i++) {
		uint64_t pos = from > f->at[i].base ? indexed(n->cache, &f->at[i], from, f->safe) : 0;
		how = segment(&f->at[i], pos, from, f->safe, &next, fn, arg);
		/* Compaction can remove the last batches of a segment. In other logs, a gap is a loss. */
		if (how > 0 && i + 1 < f->count && (compacted ? next > f->at[i + 1].base : next != f->at[i + 1].base))
			how = 0;
	}
	return how != 0;
}

static bool
note_end(void *arg, const struct cl_batch *b)
{
	*(int64_t *)arg = b->base + b->count;
	return true;
}

static int64_t
end_of(struct cl_node *n, const struct folder *f)
{
	int64_t end = f->at[f->count - 1].base;

	(void)walk(n, f, end, note_end, &end);
	return end;
}

/* A crash at the end of a move, or a directory that returns, leaves two folders. The longer log counts. */
bool
cl_look(struct cl_node *n, const struct cl_part *p, int64_t from, bool safe, cl_look_fn *fn, void *arg)
{
	const struct folder *f = folder_in(n, 0, p, safe), *other = n->second[0] == 0 ? NULL : folder_in(n, 1, p, safe);

	if (other != NULL && other->count > 0 && (f->count == 0 || end_of(n, other) > end_of(n, f)))
		f = other;
	return walk(n, f, from, fn, arg);
}

bool
cl_look_in(struct cl_node *n, uint32_t dir, const struct cl_part *p, int64_t from, bool safe, cl_look_fn *fn, void *arg)
{
	return walk(n, folder_in(n, dir, p, safe), from, fn, arg);
}

struct wanted {
	int64_t base;
	uint64_t hash;
	bool there;
};

static bool
is_it(void *arg, const struct cl_batch *b)
{
	struct wanted *w = arg;

	w->there = b->base == w->base && b->hash == w->hash;
	return false;
}

bool
cl_look_has(struct cl_node *n, const struct cl_part *p, int64_t base, uint64_t hash, bool safe)
{
	struct wanted w = { base, hash, false };

	for (uint32_t dir = 0; dir < (n->second[0] == 0 ? 1 : 2); dir++) {
		const struct folder *f = folder_in(n, dir, p, safe);
		if (walk(n, f, base, is_it, &w) && w.there)
			return true;
		if (f->swap.inode != NULL && segment(&f->swap, 0, base, safe, &(int64_t){ 0 }, is_it, &w) && w.there)
			return true;
	}
	return n->cl->off_disk != NULL && n->cl->off_disk(n, p, base);
}
