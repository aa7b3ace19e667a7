/* The type rbd: gives QEMU the address of an image, and other programs a device or a file with its content.
 */
#include <string.h>

#include "atoll/storage/v1/volume.msg.h"
#include "core/rbd.h"
#include "drivers/ceph.h"
#include "drivers/export.h"

static Atoll__Storage__V1__NetworkSource *describe_source(struct worker_call *call,
                                                          const struct worker_ceph *ceph)
{
    auto source = pb_storage_network_source_new(call->arena);
    const char *space = call->settings->namespace_;
    size_t capacity = 0;
    pb_storage_network_source_set_protocol(source, "rbd");
    source->name = atl_arena_format(call->arena, "%s/%s%s%s", ceph->pool, space ?: "",
                                    space != NULL ? "/" : "", call->in->volume);
    pb_storage_network_source_set_config(source, ceph->monitors == NULL ? ceph->conf : NULL);
    pb_storage_network_source_set_user(source, ceph->user);
    pb_storage_network_source_set_key(source, ceph->key);
    for (char *rest = atl_arena_copy_text(call->arena, ceph->monitors); rest != NULL;) {
        char *name = strsep(&rest, ",");
        char *colon = strrchr(name, ':');
        auto host = pb_storage_network_host_new(call->arena);
        if (colon != NULL && (name[0] == '[' ? colon[-1] == ']' : colon == strchr(name, ':'))) {
            *colon = '\0';
            host->port = colon + 1;
        }
        host->name = name + (name[0] == '[');
        name[strcspn(name, "]")] = '\0';
        pb_storage_network_source_add_hosts(source, call->arena, &capacity, host);
    }
    return source;
}

static enum atl_code export_image(struct worker_call *call, const struct worker_ceph *ceph,
                                  struct atl_error *err)
{
    const Atoll__Storage__V1__NetworkSource *source = describe_source(call, ceph);
    struct json_object *node = json_tokener_parse("{\"driver\":\"rbd\",\"server\":[]}");
    worker_export_add_option(node, "pool", ceph->pool);
    worker_export_add_option(node, "namespace", call->settings->namespace_);
    worker_export_add_option(node, "image", call->in->volume);
    worker_export_add_option(node, "snapshot", call->in->snapshot);
    worker_export_add_option(node, "conf", ceph->conf);
    worker_export_add_option(node, "user", ceph->user);
    worker_export_add_option(node, "key-secret", ceph->key != NULL ? "key" : NULL);
    for (size_t i = 0; i < source->n_hosts; i++) {
        struct json_object *server = json_object_new_object();
        worker_export_add_option(server, "host", source->hosts[i]->name);
        worker_export_add_option(server, "port", source->hosts[i]->port ?: "");
        (void)json_object_array_add(json_object_object_get(node, "server"), server);
    }
    const struct worker_export export = {
        .node = node, .key = ceph->key, .size_bytes = call->out->volumes[0]->size_bytes};
    return worker_export_start(call, &export, err);
}

/* Returns the storage's pool or data pool if it is full, and NULL otherwise or if the monitors do not tell.
 */
static const char *find_full_pool(const struct worker_call *call, const struct worker_ceph *ceph)
{
    const char *command[] = {"{\"prefix\":\"osd pool ls\",\"detail\":\"detail\",\"format\":\"json\"}"};
    const char *data_pool = call->settings->data_pool;
    char *report = NULL;
    size_t size = 0;
    const int result = RADOS(mon_command)(ceph->cluster, command, 1, NULL, 0, &report, &size, NULL, NULL);
    const char *json = result == 0 && size > 0 ? atl_arena_strndup(call->arena, report, size) : "";
    RADOS(buffer_free)(report);
    if (worker_rbd_is_full(json, ceph->pool))
        return ceph->pool;
    return data_pool != NULL && worker_rbd_is_full(json, data_pool) ? data_pool : NULL;
}

/* A writer would wait without an end, and without a word of the cause. */
static enum atl_code activate_on_full_pool(struct worker_call *call, const struct worker_ceph *ceph,
                                           const char *pool, struct atl_error *err)
{
    if (!call->in->read_only && !call->in->only_reads)
        return atl_fail(
            err, ATL_E_LIMIT, NULL,
            "cannot write '%s': the Ceph pool '%s' is full; raise its quota or add an OSD, or move "
            "or delete volumes",
            call->in->volume, pool);
    pb_storage_worker_reply_set_is_full(call->out, true);
    return worker_krbd_is_mapped(call) ? worker_krbd_map(call, ceph, err)
                                       : worker_rbd_export_reader(call, ceph, err);
}

/* Without krbd, the kernel may refuse an image with features that it lacks. A running export may have users.
 */
enum atl_code worker_rbd_activate(struct worker_call *call, struct atl_error *err)
{
    struct worker_ceph ceph;
    ATL_TRY(worker_ceph_connect(call, &ceph, err));
    ATL_TRY(worker_rbd_describe(call, &ceph, err));
    const char *full_pool = find_full_pool(call, &ceph);
    if (full_pool != NULL)
        return activate_on_full_pool(call, &ceph, full_pool, err);
    ATL_TRY(worker_rbd_register(call, &ceph, err));
    const bool needs_kernel = call->settings->krbd;
    /* libvirt knows no namespaces, and it tells the storages apart by their keys. */
    if (call->in->for_qemu && !needs_kernel && call->settings->namespace_ == NULL && ceph.key != NULL) {
        call->out->network = describe_source(call, &ceph);
        return ATL_OK;
    }
    if (worker_find_mount(call, worker_export_path(call, call->in->volume, call->in->snapshot)) != NULL)
        return export_image(call, &ceph, err);
    enum atl_code code = worker_krbd_map(call, &ceph, needs_kernel ? err : NULL);
    return code == ATL_OK || needs_kernel ? code : export_image(call, &ceph, err);
}

enum atl_code worker_rbd_deactivate(struct worker_call *call, struct atl_error *err)
{
    ATL_TRY(worker_krbd_unmap(call, err));
    return worker_export_stop(call, err);
}
