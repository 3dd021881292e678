/* audit_items.c - see audit_items.h. */
#include "src/api/security/audit_items.h"

enum { BY_ID = -1 };

static const struct kp_field *
find(const struct kp_desc *d, struct rk_str name)
{
	for (uint32_t i = 0; i < d->count; i++)
		if (rk_str_is(name, d->field[i].name))
			return &d->field[i];
	return NULL;
}

const struct kp_field *
api_field_named(const struct kp_desc *d, const char *name)
{
	return find(d, rk_str_of(name));
}

static const struct kp_field *
first_of(const struct kp_desc *d, const char *const *names)
{
	const struct kp_field *f = NULL;

	while (f == NULL && *names != NULL)
		f = api_field_named(d, *names++);
	return f;
}

bool
api_items_begin(struct api_items *it, const struct kp_desc *d, int16_t version, const void *message, const char *path)
{
	static const char *const names[] = { "name", "topic", "topic_name", "resource_name", "group_id", "user", NULL };
	static const char *const numbers[] = { "partition_index", "partition_id", "resource_type", NULL };

	*it = (struct api_items){ .message = message };
	while (*path != '\0') {
		size_t len = strcspn(path, ".");
		rk_assert(d != NULL && it->depth < API_ITEMS_DEPTH);
		struct api_items_level *l = &it->level[it->depth++];
		l->list = find(d, (struct rk_str){ path, (int32_t)len });
		rk_assert(l->list != NULL && l->list->shape == KP_ARRAY);
		if (version < l->list->from || version > l->list->to)
			return false;
		path += len + (path[len] == '.');
		if ((d = l->list->type == KP_T_STRUCT ? l->list->sub : NULL) == NULL)
			continue;
		l->name = first_of(d, names);
		l->number = first_of(d, numbers);
		l->producer = api_field_named(d, "producer_id");
		l->id = api_field_named(d, "topic_id");
		l->entity = api_field_named(d, "entity");
		l->error = api_field_named(d, "error_code");
	}
	return true;
}

bool
api_items_next(struct api_items *it)
{
	int at = it->ended ? -1 : it->started ? it->depth - 1 : 0;

	if (!it->started)
		it->level[0].index = -1;
	it->started = true;
	while (at >= 0 && at < it->depth) {
		struct api_items_level *l = &it->level[at];
		const char *parent = at == 0 ? it->message : l[-1].element;
		const struct kp_any *list = (const void *)(parent + l->list->at);
		if (++l->index >= list->len) {
			at--;
			continue;
		}
		l->element = (const char *)list->at + (size_t)l->index * kp_type_size(l->list);
		if (++at < it->depth)
			l[1].index = -1;
	}
	it->ended = at < 0;
	return !it->ended;
}

static struct rk_str
string_at(const void *value)
{
	return *(const struct rk_str *)value;
}

/* A quota entity is a map from entity types to names: the order does not matter, and the last name of a type counts. */
static struct api_item_key
entity_key(const struct kp_field *f, const struct kp_any *parts)
{
	const struct kp_field *type = api_field_named(f->sub, "entity_type"), *name = api_field_named(f->sub, "entity_name");
	struct api_item_key key = { RK_STR_NULL, RK_STR_NULL, RK_STR_NULL, 0, 0 };

	for (int32_t i = 0; i < parts->len; i++) {
		const char *part = (const char *)parts->at + (size_t)i * f->sub->size;
		struct rk_str is = string_at(part + type->at);
		int bit = rk_str_is(is, "user") ? 1 : rk_str_is(is, "client-id") ? 2 : rk_str_is(is, "ip") ? 4
		    : rk_str_is(is, "topic") ? 8 : 16;
		key.number |= bit;
		if (bit != 16)
			*(bit == 1 ? &key.name : bit == 8 ? &key.third_name : &key.second_name) = string_at(part + name->at);
	}
	return key;
}

struct api_item_key
api_item_key_of_id(const struct rk_uuid *id)
{
	return (struct api_item_key){ { (const char *)id->id, sizeof id->id }, RK_STR_NULL, RK_STR_NULL, BY_ID, 0 };
}

struct api_item_key
api_items_key(const struct api_items *it)
{
	struct api_item_key key = { RK_STR_NULL, RK_STR_NULL, RK_STR_NULL, 0, 0 };

	for (const struct api_items_level *l = it->level; l < it->level + it->depth; l++) {
		if (l->entity != NULL)
			return entity_key(l->entity, (const void *)(l->element + l->entity->at));
		if (l->list->type == KP_T_STRING)
			key.name = string_at(l->element);
		else if (l->list->type != KP_T_STRUCT)
			key.number = kp_field_number(l->list, l->element);
		if (l->name != NULL)
			key.name = string_at(l->element + l->name->at);
		if (l->id != NULL && key.name.len < 0)
			return api_item_key_of_id((const void *)(l->element + l->id->at));
		if (l->number != NULL)
			key.number = kp_field_number(l->number, l->element + l->number->at);
		if (l->producer != NULL)
			key.producer = kp_field_number(l->producer, l->element + l->producer->at);
	}
	return key;
}

int
api_item_key_cmp(const struct api_item_key *a, const struct api_item_key *b)
{
	if (a->number != b->number)
		return a->number < b->number ? -1 : 1;
	if (a->producer != b->producer)
		return a->producer < b->producer ? -1 : 1;
	int order = rk_str_cmp(a->name, b->name);
	order = order != 0 ? order : rk_str_cmp(a->second_name, b->second_name);
	return order != 0 ? order : rk_str_cmp(a->third_name, b->third_name);
}

int16_t
api_items_error(const struct api_items *it)
{
	int16_t code = 0;

	for (const struct api_items_level *l = it->level; code == 0 && l < it->level + it->depth; l++)
		if (l->error != NULL)
			code = (int16_t)kp_field_number(l->error, l->element + l->error->at);
	return code;
}
