/* The etcd backend: loads the tree with a listing and keeps it current with a watch. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "io/log.h"
#include "tree/drivers/etcd_internal.h"

constexpr atl_ns LOAD_TIMEOUT = 10 * ATL_SECOND; /* per page */
constexpr atl_ns LOAD_AGAIN = 200 * ATL_MS;
constexpr atl_ns BROKEN_AGAIN = 5 * ATL_SECOND; /* an unreadable file needs a repair first */

constexpr int REQUESTS_PAGE = 4096; /* records are small; files use the default page size */

static void on_again(void *user)
{
    struct config_etcd_backend *backend = user;
    backend->again = NULL;
    config_etcd_load(backend);
}

static void load_again(struct config_etcd_backend *backend, const char *why)
{
    if (why != backend->why)
        (void)snprintf(backend->why, sizeof backend->why, "%s", why);
    if (backend->again == NULL)
        backend->again =
            atl_loop_timer(backend->loop, backend->broken ? BROKEN_AGAIN : LOAD_AGAIN, 0, on_again, backend);
}

/* --- applying changes --------------------------------------------------------------------------------- */

void config_etcd_applied(struct config_etcd_backend *backend)
{
    config_etcd_confirms_applied(backend);
    config_etcd_writes_applied(backend);
}

static void apply_file(struct config_etcd_backend *backend, const char *path, const Etcd__KeyValue *kv)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    struct atl_error error;
    struct config_sealed file = {.epoch = backend->epoch,
                                 .path = path,
                                 .bytes = kv->value.data ?: (const uint8_t *)"",
                                 .size = kv->value.len};
    if (config_seal_open(&backend->seal, &file, &arena, &error) != ATL_OK) {
        if (!backend->unreadable)
            atl_log(ATL_ERROR, "file-not-readable", "%s; keeping the previous state of the tree", error.text);
        (void)snprintf(backend->why, sizeof backend->why, "%s", error.text);
        backend->broken = backend->unreadable = true;
        return;
    }
    const struct config_backend_change change = {
        .path = path, .bytes = file.bytes, .size = file.size, .number = (uint64_t)kv->mod_revision};
    backend->feed.file(backend->feed.user, &change);
    if (file.bytes != kv->value.data && file.size > 0)
        explicit_bzero((uint8_t *)(uintptr_t)file.bytes, file.size);
}

/*
 * Applies a key if it belongs to the current tree. Returns true if it is a file, so listeners must be
 * notified.
 */
static bool apply_key(struct config_etcd_backend *backend, const Etcd__KeyValue *kv, bool is_deleted)
{
    struct config_etcd_key key;
    config_etcd_key_parse(backend->prefix, &kv->key, &key);
    if (key.kind == CONFIG_ETCD_REQUEST) {
        bool done = kv->value.len != strlen(CONFIG_ETCD_NEVER) ||
                    memcmp(kv->value.data, CONFIG_ETCD_NEVER, kv->value.len) != 0;
        if (!is_deleted && done)
            backend->feed.request(backend->feed.user, key.id, (uint64_t)kv->mod_revision);
        const size_t start = strlen(CONFIG_ETCD_DONE " ");
        if (!is_deleted && done && kv->value.len > start)
            backend->feed.note(backend->feed.user, (const char *)kv->value.data + start,
                               kv->value.len - start);
        return false;
    }
    if (key.kind != CONFIG_ETCD_FILE)
        return false;
    const struct config_backend_change change = {.path = key.path, .number = (uint64_t)kv->mod_revision};
    if (is_deleted)
        backend->feed.file(backend->feed.user, &change);
    else
        apply_file(backend, key.path, kv);
    return true;
}

static bool is_root(const ProtobufCBinaryData *key)
{
    return key->len == strlen(CONFIG_ETCD_ROOT) && memcmp(key->data, CONFIG_ETCD_ROOT, key->len) == 0;
}

static void on_events(int64_t revision, Etcd__Event *const *events, size_t count, void *user)
{
    struct config_etcd_backend *backend = user;
    bool changed = false;
    for (size_t i = 0; i < count && !backend->stale && !backend->broken; i++) {
        backend->stale = is_root(&events[i]->kv->key);
        if (!backend->stale)
            changed |= apply_key(backend, events[i]->kv, events[i]->type == ETCD__EVENT__TYPE__DELETE);
    }
    if (backend->stale) { /* the root now names another tree, which is already complete */
        atl_log(ATL_NOTICE, "tree-replaced", "the tree was replaced; loading the new tree");
        atl_etcd_watch_free(&backend->watch);
        config_etcd_load(backend);
        return;
    }
    if (backend->broken) {
        atl_etcd_watch_free(&backend->watch);
        backend->stale = true;
        load_again(backend, backend->why);
        return;
    }
    backend->applied_revision = revision;
    if (changed)
        backend->feed.changed(backend->feed.user, (uint64_t)revision);
    config_etcd_applied(backend);
}

static void on_compacted(int64_t revision, void *user)
{
    struct config_etcd_backend *backend = user;
    atl_log(ATL_NOTICE, "watch-compacted", "changes up to %" PRId64 " are compacted; listing again",
            revision);
    atl_etcd_watch_free(&backend->watch);
    config_etcd_load(backend);
}

static void on_state(bool following, void *user)
{
    struct config_etcd_backend *backend = user;
    if (!following)
        config_etcd_probe_now(backend);
}

/* --- listing ------------------------------------------------------------------------------------------ */

static bool on_key(const Etcd__KeyValue *kv, void *user)
{
    struct config_etcd_backend *backend = user;
    if (!backend->broken)
        (void)apply_key(backend, kv, false); /* listeners are notified after the listing */
    return true;
}

static void on_listed(enum atl_code code, const struct atl_error *error, int64_t revision, void *user)
{
    struct config_etcd_backend *backend = user;
    backend->list = NULL;
    if (code != ATL_OK || backend->broken) {
        load_again(backend, code != ATL_OK ? error->text : backend->why);
        return;
    }
    backend->stale = backend->unreadable = false;
    backend->applied_revision = revision;
    backend->why[0] = '\0';
    const struct atl_etcd_watch_options watch = {.prefix = "",
                                                 .after = revision,
                                                 .events = on_events,
                                                 .state = on_state,
                                                 .compacted = on_compacted,
                                                 .user = backend};
    backend->watch = atl_etcd_watch_new(backend->channel, backend->loop, &watch);
    backend->feed.changed(backend->feed.user, (uint64_t)revision);
    config_etcd_applied(backend);
}

/* Lists at the revision of the root read. This member has that revision, so the pages need no quorum. */
static void list_keys(struct config_etcd_backend *backend, char kind, unsigned int page, int64_t revision,
                      void (*end)(enum atl_code code, const struct atl_error *error, int64_t revision,
                                  void *user))
{
    char prefix[CONFIG_ETCD_PREFIX_MAX + 2];
    (void)snprintf(prefix, sizeof prefix, "%s%c/", backend->prefix, kind);
    backend->list =
        atl_etcd_list_new(backend->channel, &(const struct atl_etcd_list_options){.prefix = prefix,
                                                                                  .revision = revision,
                                                                                  .serializable = true,
                                                                                  .page = page,
                                                                                  .timeout = LOAD_TIMEOUT,
                                                                                  .key = on_key,
                                                                                  .end = end,
                                                                                  .user = backend});
}

static void on_files(enum atl_code code, const struct atl_error *error, int64_t revision, void *user)
{
    struct config_etcd_backend *backend = user;
    if (code != ATL_OK || backend->broken)
        on_listed(code, error, revision, user);
    else
        list_keys(backend, 'r', REQUESTS_PAGE, revision, on_listed);
}

static void on_root(const struct atl_etcd_answer *answer, void *user)
{
    struct config_etcd_backend *backend = user;
    const Etcd__RangeResponse *range = (const void *)answer->message;
    struct config_etcd_root root = {.epoch = 0};
    struct atl_error error = answer->error;
    backend->root_call = NULL;
    enum atl_code code = answer->code;
    if (code == ATL_OK && range->n_kvs == 0)
        code = atl_fail(&error, ATL_E_ABSENT, NULL, "there is no tree in this etcd");
    else if (code == ATL_OK)
        code = config_etcd_root_parse(&range->kvs[0]->value, &root, &error);
    if (code != ATL_OK) {
        load_again(backend, error.text);
        return;
    }
    backend->epoch = root.epoch;
    backend->root_revision = range->kvs[0]->mod_revision;
    backend->broken = false;
    config_etcd_prefix(root.epoch, backend->prefix);
    backend->feed.listing(backend->feed.user, root.epoch);
    list_keys(backend, 'f', 0, range->header->revision, on_files);
}

void config_etcd_load(struct config_etcd_backend *backend)
{
    atl_assert(backend->watch == NULL);
    Etcd__RangeRequest request = ETCD__RANGE_REQUEST__INIT;
    request.key = config_etcd_text(CONFIG_ETCD_ROOT);
    backend->stale = true;
    backend->root_call = atl_etcd_call(backend->channel, ATL_ETCD_RANGE, &request.base,
                                       CONFIG_ETCD_CALL_TIMEOUT, on_root, backend);
}

/* --- the driver table --------------------------------------------------------------------------------- */

static void etcd_close(void *self)
{
    struct config_etcd_backend *backend = self;
    if (backend == NULL)
        return;
    config_etcd_writes_cancel(backend);
    config_etcd_health_stop(backend);
    if (backend->root_call != NULL)
        atl_etcd_cancel(backend->root_call);
    atl_etcd_list_free(&backend->list);
    atl_etcd_watch_free(&backend->watch);
    atl_timer_free(backend->again);
    atl_grpc_free(&backend->channel);
    explicit_bzero(&backend->seal, sizeof backend->seal);
    free(backend);
}

static enum atl_code etcd_open(const struct config_shared_options *options,
                               const struct config_shared_feed *feed, void **ret_self, struct atl_error *err)
{
    struct config_etcd_backend *backend = atl_new0(struct config_etcd_backend);
    backend->loop = options->loop;
    backend->options = *options;
    backend->feed = *feed;
    if (backend->options.write_timeout == 0)
        backend->options.write_timeout = 5 * ATL_SECOND;
    if (backend->options.compact_every == 0)
        backend->options.compact_every = 5 * ATL_MINUTE;
    if (backend->options.quota_bytes == 0)
        backend->options.quota_bytes = (uint64_t)2 << 30;
    const struct atl_grpc_options grpc = {.loop = options->loop,
                                          .endpoints = options->endpoints,
                                          .endpoint_count = options->endpoint_count,
                                          .preferred = options->preferred,
                                          .tls = options->tls,
                                          .message_max = 96 << 20, /* a page of files */
                                          .connect_timeout = ATL_SECOND,
                                          .backoff_max = ATL_SECOND,
                                          .seed = options->seed};
    enum atl_code code = config_seal_load(options->seal_key, &backend->seal, err);
    if (code == ATL_OK)
        code = atl_grpc_new(&grpc, &backend->channel, err);
    if (code != ATL_OK) {
        free(backend);
        return code;
    }
    (void)snprintf(backend->why, sizeof backend->why, "etcd has not answered yet");
    config_etcd_load(backend);
    config_etcd_health_start(backend);
    *ret_self = backend;
    return ATL_OK;
}

static atl_ns etcd_age(const void *self, bool *ret_writable)
{
    const struct config_etcd_backend *backend = self;
    *ret_writable = backend->writable && backend->lease != 0 && !backend->unreadable;
    return atl_clock_monotonic() - backend->confirmed_at;
}

static void etcd_health(const void *self, struct config_shared_health *ret_health)
{
    const struct config_etcd_backend *backend = self;
    *ret_health = (struct config_shared_health){.database_bytes = backend->database_bytes,
                                                .used_bytes = backend->used_bytes,
                                                .quota_bytes = backend->options.quota_bytes};
    config_etcd_space_alarms(backend->space, &ret_health->no_space, &ret_health->corrupt);
}

static enum atl_code etcd_rekey(void *self, const char *path, struct atl_error *err)
{
    struct config_etcd_backend *backend = self;
    struct config_seal seal;
    ATL_TRY(config_seal_load(path, &seal, err));
    backend->seal = seal;
    explicit_bzero(&seal, sizeof seal);
    if (backend->again != NULL && backend->broken) { /* the new key may decrypt the unreadable file */
        atl_timer_free(backend->again);
        backend->again = atl_loop_timer(backend->loop, 0, 0, on_again, backend);
    }
    return ATL_OK;
}

static enum atl_code etcd_set_members(void *self, const char *const *endpoints, size_t count,
                                      struct atl_error *err)
{
    struct config_etcd_backend *backend = self;
    ATL_TRY(atl_grpc_set_endpoints(backend->channel, endpoints, count, err));
    config_etcd_space_set_members(backend->space, endpoints, count);
    return ATL_OK;
}

static const char *etcd_why(const void *self)
{
    return ((const struct config_etcd_backend *)self)->why;
}

const struct config_shared_driver config_shared_etcd = {.kind = "etcd",
                                                        .open = etcd_open,
                                                        .submit = config_etcd_submit,
                                                        .confirm = config_etcd_confirm,
                                                        .age = etcd_age,
                                                        .health = etcd_health,
                                                        .rekey = etcd_rekey,
                                                        .set_members = etcd_set_members,
                                                        .why = etcd_why,
                                                        .close = etcd_close};
