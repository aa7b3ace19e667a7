/* Knows the files that have objects or references, and applies the marks to them. */
#include "pure/references.h"

#include <string.h>

#include "atoll/access/v1/realms.atl.h"
#include "atoll/backup/v1/jobs.atl.h"
#include "atoll/certificate/v1/certificate.atl.h"
#include "atoll/mapping/v1/mapping.atl.h"
#include "atoll/node/v1/host.atl.h"
#include "atoll/notification/v1/notification.atl.h"
#include "atoll/pool/v1/pool.atl.h"
#include "atoll/replication/v1/replication.atl.h"
#include "pure/array.h"
#include "pure/codec_fields.h"
#include "pure/files.h"
#include "pure/firewall_file.h"
#include "pure/reference_readers.h"
#include "pure/text.h"

enum { USERS_NAMED = 10 };

#define SECTIONS &atl_read_sections
#define NONE     ATL_OBJECT_NONE

const struct atl_link_format atl_link_formats[] = {
    {"nodes/*/qemu-server/*.conf", &atl_read_settings, NULL, NULL, "VM", NONE, NULL},
    {"nodes/*/lxc/*.conf", &atl_read_settings, NULL, NULL, "container", NONE, NULL},
    {"nodes/*/config", &atl_read_settings, &atl_msg_node_v1_NodeConfig, NULL, "node", NONE, NULL},
    {"datacenter.cfg", &atl_read_settings, NULL, NULL, NULL, NONE, NULL},
    {"firewall/*.fw", &atl_read_firewall, NULL, NULL, NULL, NONE, NULL},
    {"nodes/*/host.fw", &atl_read_firewall, NULL, NULL, NULL, NONE, NULL},
    {"sdn/firewall/*.fw", &atl_read_firewall, NULL, NULL, NULL, NONE, NULL},
    {"user.cfg", &atl_read_accounts, NULL, NULL, NULL, NONE, NULL},
    {"pools.cfg", SECTIONS, &atl_msg_pool_v1_PoolSection, "poolid", "limits of pool", NONE, NULL},
    {"pool-names.cfg", SECTIONS, &atl_msg_pool_v1_PoolName, "poolid", "name of pool", NONE, NULL},
    {"domains.cfg", SECTIONS, &atl_msg_access_v1_Realm, "realm", "realm", ATL_OBJECT_REALM, "/access/realm/"},
    {"storage.cfg", SECTIONS, NULL, NULL, "storage", ATL_OBJECT_STORAGE, "/storage/"},
    {"jobs.cfg", &atl_read_jobs, &atl_msg_backup_v1_JobEntry, "id", "job", ATL_OBJECT_JOB, NULL},
    {"replication.cfg", SECTIONS, &atl_msg_replication_v1_JobSection, "id", "replication job", ATL_OBJECT_JOB,
     NULL},
    {"notifications.cfg", SECTIONS, &atl_msg_notification_v1_Entry, "name", "target", ATL_OBJECT_TARGET,
     NULL},
    {"priv/acme/plugins.cfg", SECTIONS, &atl_msg_certificate_v1_Plugin, "plugin", "ACME plugin",
     ATL_OBJECT_ACME_PLUGIN, NULL},
    {"priv/acme/*", &atl_read_name, NULL, NULL, NULL, ATL_OBJECT_ACME_ACCOUNT, NULL},
    {"ha/resources.cfg", SECTIONS, NULL, NULL, "resource", ATL_OBJECT_HA_RESOURCE, NULL},
    {"ha/rules.cfg", SECTIONS, NULL, NULL, "HA rule", NONE, NULL},
    {"ha/groups.cfg", SECTIONS, NULL, NULL, "HA group", ATL_OBJECT_HA_GROUP, NULL},
    {"ha/fence.cfg", SECTIONS, NULL, NULL, "fence device", NONE, NULL},
    {"mapping/pci.cfg", &atl_read_catalog, &atl_msg_mapping_v1_PciEntry, NULL, "PCI mapping",
     ATL_OBJECT_PCI_MAPPING, "/mapping/pci/"},
    {"mapping/usb.cfg", &atl_read_catalog, &atl_msg_mapping_v1_UsbEntry, NULL, "USB mapping",
     ATL_OBJECT_USB_MAPPING, "/mapping/usb/"},
    {"mapping/directory.cfg", &atl_read_catalog, &atl_msg_mapping_v1_DirEntry, NULL, "folder mapping",
     ATL_OBJECT_DIR_MAPPING, "/mapping/dir/"},
    {"virtual-guest/cpu-models.conf", &atl_read_catalog, NULL, NULL, NULL, ATL_OBJECT_CPU_MODEL,
     "/mapping/cpu/"},
    {"sdn/zones.cfg", SECTIONS, NULL, NULL, "zone", ATL_OBJECT_ZONE, "/sdn/zones/"},
    {"sdn/vnets.cfg", SECTIONS, NULL, NULL, "vnet", ATL_OBJECT_VNET, NULL},
    {"sdn/subnets.cfg", SECTIONS, NULL, NULL, "subnet", NONE, NULL},
    {"sdn/controllers.cfg", SECTIONS, NULL, NULL, "controller", ATL_OBJECT_CONTROLLER, "/sdn/controllers/"},
    {"sdn/fabrics.cfg", SECTIONS, NULL, NULL, "fabric", ATL_OBJECT_FABRIC, "/sdn/fabrics/"},
    {"sdn/prefix-lists.cfg", SECTIONS, NULL, NULL, "prefix list", ATL_OBJECT_PREFIX_LIST,
     "/sdn/prefix-lists/"},
    {"sdn/route-maps.cfg", SECTIONS, NULL, NULL, "route map entry", ATL_OBJECT_ROUTE_MAP, "/sdn/route-maps/"},
    {"sdn/ipams.cfg", SECTIONS, NULL, NULL, "IPAM", ATL_OBJECT_IPAM, "/sdn/ipams/"},
    {"sdn/dns.cfg", SECTIONS, NULL, NULL, "DNS server", ATL_OBJECT_DNS_SERVER, "/sdn/dns/"},
    {"sites.cfg", SECTIONS, NULL, NULL, "site", ATL_OBJECT_SITE, "/sites/"},
    {"fleets.cfg", SECTIONS, NULL, NULL, "fleet", ATL_OBJECT_FLEET, "/fleets/"},
    {"kubernetes.cfg", SECTIONS, NULL, NULL, "Kubernetes cluster", NONE, NULL},
    {"recovery.cfg", SECTIONS, NULL, NULL, "recovery plan", NONE, NULL},
    {0},
};

/* --- formats --- */

/* The applied copy of a file in sdn/ has the format of that file. */
const struct atl_link_format *atl_link_format_of(const char *path)
{
    const char *applied = atl_text_after(path, ATL_APPLIED_SDN);
    for (const struct atl_link_format *format = atl_link_formats; format->path != NULL; format++)
        if (applied != NULL ? atl_text_is(applied, atl_text_after(format->path, "sdn/"))
                            : atl_path_matches(format->path, path))
            return format;
    return NULL;
}

const struct atl_message *atl_link_format_table(const struct atl_link_format *format,
                                                const char **ret_id_field)
{
    *ret_id_field = format->id_field;
    return format->table ?: atl_file_table(format->path, ret_id_field);
}

uint64_t atl_link_format_names(const struct atl_link_format *format)
{
    const char *id_field = NULL;
    const struct atl_message *table = atl_link_format_table(format, &id_field);
    uint64_t kinds = table != NULL ? atl_references_kinds(table) : 0;
    for (const struct atl_message *const *more = format->reader->tables; *more != NULL; more++)
        kinds |= atl_references_kinds(*more);
    return kinds;
}

uint64_t atl_link_format_defines(const struct atl_link_format *format)
{
    const uint64_t bridges = format->defines == ATL_OBJECT_VNET ? UINT64_C(1) << ATL_OBJECT_BRIDGE : 0;
    return format->reader->defines | bridges | (format->defines != NONE ? UINT64_C(1) << format->defines : 0);
}

/* --- reading --- */

struct atl_object *atl_linked_file_define(struct atl_linked_file *file, enum atl_object_kind kind,
                                          const char *name)
{
    const char *folder = file->format->acl_folder;
    ATL_PUSH(file->arena, &file->objects,
             (struct atl_object){kind, name,
                                 folder != NULL ? atl_arena_format(file->arena, "%s%s", folder, name) : NULL,
                                 NULL});
    return &file->objects.items[file->objects.count - 1];
}

/* The next apply replaces an applied file. Only the servers are needed until then, for its addresses. */
static bool is_in_force(const struct atl_linked_file *file, const struct atl_reference *reference)
{
    return !atl_text_begins(file->path, ATL_APPLIED_SDN) || reference->mark->kind == ATL_OBJECT_IPAM ||
           reference->mark->kind == ATL_OBJECT_DNS_SERVER;
}

void atl_linked_file_add(struct atl_linked_file *file, struct atl_record record)
{
    const struct atl_references found = atl_references_find(record.table, record.message, file->arena);
    if (found.count == 0)
        return;

    struct atl_record *stored = atl_arena_copy(file->arena, &record, sizeof record);
    ATL_PUSH(file->arena, &file->records, stored);
    for (size_t i = 0; i < found.count; i++)
        if (is_in_force(file, &found.items[i]))
            ATL_PUSH(file->arena, &file->uses, (struct atl_use){found.items[i], stored});
}

static struct atl_linked_file *new_file(const char *path, struct atl_arena *arena)
{
    const struct atl_link_format *format = atl_link_format_of(path);
    const char *node = atl_text_after(path, "nodes/");
    if (format == NULL)
        return NULL;

    struct atl_linked_file *file = atl_arena_new(arena, struct atl_linked_file);
    file->path = atl_arena_strdup(arena, path);
    file->node = node != NULL ? atl_arena_strndup(arena, node, strcspn(node, "/")) : NULL;
    file->format = format;
    file->arena = arena;
    return file;
}

struct atl_linked_file *atl_linked_file_read(const char *path, const void *bytes, size_t size,
                                             struct atl_arena *arena)
{
    struct atl_linked_file *file = new_file(path, arena);
    return file != NULL && file->format->reader->read(file, size > 0 ? bytes : "", size) ? file : NULL;
}

struct atl_linked_file *atl_linked_file_of_firewall(struct atl_fw_file *firewall, struct atl_arena *arena)
{
    struct atl_linked_file *file = new_file(firewall->path, arena);
    atl_assert(file != NULL);
    atl_linked_file_add_firewall(file, firewall);
    return file;
}

/* --- changing --- */

static void note_change(const struct atl_linked_file *file, struct atl_record *record)
{
    record->is_changed = true;
    if (file->format->reader->update != NULL)
        file->format->reader->update(record);
}

void atl_linked_file_rename(struct atl_linked_file *file, const struct atl_use *use, const char *item)
{
    atl_reference_replace(&use->to, item, file->arena);
    note_change(file, use->by);
}

static void apply_setting(struct atl_linked_file *file, struct atl_record *record,
                          struct atl_mark_pair setting)
{
    struct atl_codec_target target;
    const bool is_known = atl_codec_find(record->table, record->message, setting.field, &target);
    atl_assert(is_known && target.holder != NULL);
    const char *fault =
        atl_codec_value_from_text(atl_codec_fd(target.holder, target.field), setting.text, file->arena,
                                  atl_codec_add(target.holder, target.field, file->arena));
    atl_assert(fault == NULL);
    note_change(file, record);
}

bool atl_linked_file_forget(struct atl_linked_file *file, const struct atl_use *use)
{
    const struct atl_mark *mark = use->to.mark;
    if (mark->on_removal == ATL_ON_REMOVAL_REFUSE || mark->on_removal == ATL_ON_REMOVAL_KEEP)
        return false;

    const bool is_last = atl_reference_is_last(&use->to, file->arena);
    if (is_last && mark->sets.field != NULL)
        apply_setting(file, use->by, mark->sets);
    if (is_last && mark->on_removal == ATL_ON_REMOVAL_SHORTEN)
        return false;

    if (is_last && mark->on_removal == ATL_ON_REMOVAL_REMOVE)
        use->by->is_removed = true;
    else
        atl_linked_file_rename(file, use, NULL);
    return true;
}

bool atl_linked_file_is_changed(const struct atl_linked_file *file)
{
    for (size_t i = 0; i < file->records.count; i++)
        if (file->records.items[i]->is_changed || file->records.items[i]->is_removed)
            return true;
    return false;
}

void atl_linked_file_write(struct atl_linked_file *file, struct atl_buf *out)
{
    atl_buf_text(out, "");
    file->format->reader->write(file, out);
}

/* --- messages --- */

const char *atl_use_describe(const struct atl_use *use, struct atl_arena *arena)
{
    const struct atl_record *record = use->by;
    return record->place != NULL
               ? atl_arena_format(arena, "%s (%s%s)", record->title, use->to.setting, record->place)
               : record->title;
}

void atl_users_add(struct atl_users *users, const struct atl_use *use, struct atl_arena *arena)
{
    if (users->last == use->by)
        return;
    users->last = use->by;
    if (++users->count > USERS_NAMED) {
        users->text = atl_arena_format(arena, "%s and %zu more", users->first, users->count - USERS_NAMED);
        return;
    }
    users->text = users->first = atl_arena_format(arena, "%s%s%s", users->first ?: "",
                                                  users->count > 1 ? ", " : "", atl_use_describe(use, arena));
}

void atl_users_add_file(struct atl_users *users, const struct atl_linked_file *file,
                        enum atl_object_kind kind, const char *name)
{
    for (size_t i = 0; file != NULL && i < file->uses.count; i++) {
        const struct atl_use *use = &file->uses.items[i];
        if (use->to.mark->kind == kind && strcmp(use->to.name, name) == 0)
            atl_users_add(users, use, file->arena);
    }
}

enum atl_code atl_users_check(const struct atl_users *users, enum atl_object_kind kind, const char *name,
                              struct atl_error *err)
{
    if (users->count == 0)
        return ATL_OK;
    return atl_fail(err, ATL_E_STATE, NULL, ATL_CODED("object-in-use", "%s '%s' is in use by %s"),
                    atl_object_noun(kind), name, users->text);
}
