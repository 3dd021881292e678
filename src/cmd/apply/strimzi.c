/* strimzi.c - Kubernetes objects: Strimzi's KafkaTopic and KafkaUser, the Secrets with their passwords, and lists. */
#include "src/cmd/apply/fields.h"
#include "src/cmd/suggest.h"

#define GROUP "kafka.strimzi.io/"

static void
read_topic(struct cmd_apply_input *in, const struct cmd_yaml *name, const struct cmd_yaml *spec, bool unmanaged)
{
	const struct cmd_yaml *own = cmd_yaml_get(spec, "topicName");

	cmd_apply_map(in, spec, "a KafkaTopic's spec", CMD_WORDS("topicName", "partitions", "replicas", "config"));
	cmd_apply_read_topic(in, own != NULL ? own : name, spec, unmanaged);
}

/* Both become parts of a path. */
static const char *
secret_part(struct cmd_apply_input *in, const struct cmd_yaml *v, const char *what)
{
	const char *text = cmd_apply_text(in, v, what);

	if (text == NULL || (rk_str_has_only(rk_str_of(text), RK_ALNUM "-._") && strcmp(text, ".") != 0
	    && strncmp(text, "..", 2) != 0))
		return text;
	cmd_apply_error(in, v->at, "%s may have only letters, digits, '-', '.' and '_', and must not begin with '..'", what);
	return NULL;
}

static void
read_password(struct cmd_apply_input *in, const struct cmd_yaml *name, const struct cmd_yaml *password,
    struct cmd_apply_user *u)
{
	u->mechanisms = 1 << CMD_SCRAM_512;
	u->password_at = password != NULL ? password->at : u->at;
	if (password == NULL) {
		u->secret = secret_part(in, name, "the user's name");
		u->secret_key = "password";
		u->own_secret = true;
		return;
	}
	const struct cmd_yaml *from = cmd_yaml_get(password, "valueFrom"), *reference = cmd_yaml_get(from, "secretKeyRef");
	if (reference == NULL) {
		cmd_apply_error(in, password->at, "password must name a Secret in valueFrom.secretKeyRef, as in {valueFrom: "
		    "{secretKeyRef: {name: SECRET, key: KEY}}}; the password itself does not belong in a KafkaUser");
		return;
	}
	cmd_apply_map(in, password, "password", CMD_WORDS("valueFrom"));
	cmd_apply_map(in, from, "valueFrom", CMD_WORDS("secretKeyRef"));
	cmd_apply_map(in, reference, "secretKeyRef", CMD_WORDS("name", "key", "optional"));
	u->secret = secret_part(in, cmd_apply_required(in, reference, "name"), "the Secret's name");
	u->secret_key = secret_part(in, cmd_apply_required(in, reference, "key"), "the Secret's key");
}

static void
read_user(struct cmd_apply_input *in, const struct cmd_yaml *name, const struct cmd_yaml *spec, bool unmanaged)
{
	enum { SCRAM, TLS, TLS_EXTERNAL };
	const struct cmd_yaml *login = cmd_yaml_get(spec, "authentication"), *rights = cmd_yaml_get(spec, "authorization");
	const struct cmd_yaml *password = cmd_yaml_get(login, "password");
	struct cmd_apply_user u = {.name = cmd_apply_user_name(in, name), .unmanaged = unmanaged};

	cmd_apply_map(in, spec, "a KafkaUser's spec", CMD_WORDS("authentication", "authorization", "quotas", "template"));
	cmd_apply_map(in, login, "authentication", CMD_WORDS("type", "password", "validityDays", "renewalDays"));
	cmd_apply_map(in, rights, "authorization", CMD_WORDS("type", "acls"));
	if (rights != NULL && cmd_yaml_get(rights, "type") == NULL)
		cmd_apply_error(in, rights->at, "authorization needs the field type: simple");
	cmd_apply_choice(in, cmd_yaml_get(rights, "type"), "authorization type", CMD_WORDS("simple"));
	int type = cmd_apply_choice(in, cmd_apply_required(in, login, "type"), "authentication type",
	    CMD_WORDS("scram-sha-512", "tls", "tls-external"));
	if (u.name == NULL)
		return;
	u.at = name->at;
	u.scram_name = type == SCRAM ? NULL : u.name;
	if (unmanaged) /* it may still have the password and the ACLs that it had before a change to TLS */
		rk_set_add(&in->skipped, rk_arena_print(&in->arena, "User:%s", u.name), 0);
	if (type == TLS || type == TLS_EXTERNAL)
		u.name = rk_arena_print(&in->arena, "CN=%s", u.name).at;
	if (type == TLS && !unmanaged)
		cmd_apply_note(in, login->at, "no certificate is issued; this user needs one with the subject %s", u.name);
	if (type > SCRAM && password != NULL)
		cmd_apply_error(in, password->at, "only the type scram-sha-512 has a password");
	if (type == SCRAM && !unmanaged)
		read_password(in, name, password, &u);
	u.quotas = cmd_apply_read_quotas(in, cmd_yaml_get(spec, "quotas"),
	    CMD_WORDS("producerByteRate", "consumerByteRate", "requestPercentage", "controllerMutationRate"));
	cmd_apply_add_user(in, &u);
	if (!unmanaged)
		cmd_apply_read_acls(in, cmd_yaml_get(rights, "acls"), u.name);
}

/* The manifests of two clusters must not end up in one. */
static bool
is_selected(struct cmd_apply_input *in, const struct cmd_yaml *metadata)
{
	const struct cmd_yaml *label = cmd_yaml_get(cmd_yaml_get(metadata, "labels"), "strimzi.io/cluster");

	if (label == NULL)
		return in->strimzi_cluster == NULL || metadata == NULL
		    || cmd_apply_error(in, metadata->at, "with --strimzi-cluster, a manifest needs the label strimzi.io/cluster");
	if (in->strimzi_cluster != NULL)
		return strcmp(label->text, in->strimzi_cluster) == 0
		    || cmd_apply_note(in, label->at, "skipping a manifest of the cluster %.100s", label->text);
	if (in->first_cluster == NULL)
		in->first_cluster = label->text;
	return strcmp(label->text, in->first_cluster) == 0
	    || cmd_apply_error(in, label->at, "this manifest is for the cluster %.100s, and an earlier one for %.100s; "
		"select one with --strimzi-cluster", label->text, in->first_cluster);
}

/* The label may be misspelled, so the topic or user of a skipped manifest is not pruned. */
static void
add_skipped(struct cmd_apply_input *in, const struct cmd_yaml *object, bool is_topic)
{
	const struct cmd_yaml *spec = cmd_yaml_get(object, "spec"), *own = cmd_yaml_get(spec, "topicName");
	const char *name = cmd_yaml_text(cmd_yaml_get(object, "metadata"), "name");
	bool tls = strncasecmp(cmd_yaml_text(cmd_yaml_get(spec, "authentication"), "type"), "tls", 3) == 0;

	rk_set_add(&in->skipped, is_topic ? rk_str_of(own != NULL ? own->text : name)
	    : rk_arena_print(&in->arena, "User:%s%s", tls ? "CN=" : "", name), 0);
}

static void
read_resource(struct cmd_apply_input *in, const struct cmd_yaml *object, const char *kind)
{
	const struct cmd_yaml *metadata = cmd_apply_required(in, object, "metadata");
	const struct cmd_yaml *annotations = cmd_yaml_get(metadata, "annotations");
	bool is_topic = strcmp(kind, "KafkaTopic") == 0;

	cmd_apply_choice(in, cmd_yaml_get(object, "apiVersion"), "apiVersion",
	    CMD_WORDS(GROUP "v1", GROUP "v1beta2", GROUP "v1beta1", GROUP "v1alpha1"));
	cmd_apply_map(in, object, kind, CMD_WORDS("apiVersion", "kind", "metadata", "spec", "status"));
	cmd_apply_map(in, metadata, "metadata", CMD_WORDS("name", "namespace", "labels", "annotations", "uid",
	    "resourceVersion", "generation", "generateName", "creationTimestamp", "deletionTimestamp",
	    "deletionGracePeriodSeconds", "finalizers", "ownerReferences", "managedFields", "selfLink", "clusterName"));
	if (!is_selected(in, metadata)) {
		add_skipped(in, object, is_topic);
		return;
	}
	bool unmanaged = strcasecmp(cmd_yaml_text(annotations, "strimzi.io/managed"), "false") == 0
	    || strcasecmp(cmd_yaml_text(annotations, "strimzi.io/pause-reconciliation"), "true") == 0;
	if (unmanaged)
		cmd_apply_note(in, annotations->at, "skipping a %s that is paused or not managed", kind);
	(is_topic ? read_topic : read_user)(in, cmd_apply_required(in, metadata, "name"),
	    cmd_yaml_get(object, "spec"), unmanaged);
}

static void
add_secret(struct cmd_apply_input *in, const struct cmd_yaml *object)
{
	struct rk_str name = rk_str_of(cmd_yaml_text(cmd_yaml_get(object, "metadata"), "name"));

	if (!rk_set_seen(&in->secret_names, name, 0))
		*(const struct cmd_yaml **)rk_mem_room((void **)&in->secret, in->secrets++, &in->secret_cap, sizeof object) =
		    object;
}

/* A misspelled kind is not skipped, because --prune would then delete its topic or user. */
static void
read_object(struct cmd_apply_input *in, const struct cmd_yaml *object)
{
	static const char *const kinds[] = {"KafkaTopic", "KafkaUser", "Kafka", "KafkaNodePool", "KafkaConnect",
	    "KafkaConnectS2I", "KafkaConnector", "KafkaBridge", "KafkaMirrorMaker", "KafkaMirrorMaker2", "KafkaRebalance",
	    NULL};
	const struct cmd_yaml *field = cmd_apply_required(in, object, "kind");
	const char *kind = cmd_apply_text(in, field, "kind");
	struct cmd_suggestion similar = {.word = rk_str_of(kind)};

	if (kind == NULL)
		return;
	in->objects++;
	if (object->duplicate != NULL) {
		cmd_apply_error(in, object->duplicate->at, "%.100s appears twice; separate documents with a line ---",
		    object->duplicate->text);
		return;
	}
	if (cmd_suggest(&similar, kinds[0]) || cmd_suggest(&similar, kinds[1])
	    || rk_after_prefix(cmd_yaml_text(object, "apiVersion"), GROUP) != NULL) {
		int index = cmd_apply_choice(in, field, "kind", kinds);
		if (index == 0 || index == 1)
			read_resource(in, object, kinds[index]);
		if (index <= 1)
			return;
	}
	if (strcmp(kind, "Secret") == 0)
		add_secret(in, object);
	else if (cmd_yaml_get(object, "items") != NULL)
		cmd_apply_error(in, field->at, "a %.100s with items is not supported here; use one List", kind);
	else
		cmd_apply_note(in, field->at, "skipping the %.100s %.100s", kind,
		    cmd_yaml_text(cmd_yaml_get(object, "metadata"), "name"));
}

void
cmd_apply_read_manifest(struct cmd_apply_input *in, const struct cmd_yaml *object)
{
	const struct cmd_yaml *items = cmd_yaml_get(object, "items");

	if (!rk_str_has_suffix(rk_str_of(cmd_yaml_text(object, "kind")), rk_lit("List"))) {
		read_object(in, object);
		return;
	}
	cmd_apply_map(in, object, "a List", CMD_WORDS("apiVersion", "kind", "metadata", "items"));
	for (uint32_t i = 0, count = cmd_apply_list(in, items, "items"); i < count; i++)
		if (items->item[i]->kind == CMD_YAML_MAP)
			read_object(in, items->item[i]);
		else
			cmd_apply_error(in, items->item[i]->at, "an item must be a Kubernetes object");
}
