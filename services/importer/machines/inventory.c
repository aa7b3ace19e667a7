/* The verbs "list" and "machine", which list and describe the machines of a server, and the check of their
 * power state. */
#include <string.h>

#include "atoll/storage/v1/import.msg.h"
#include "core/import/names.h"
#include "core/machines/vmx.h"
#include "machines/reader.h"
#include "pure/base/number.h"

#define PATHS(...) ((const char *const[]){__VA_ARGS__, NULL})

struct datacenter {
    const char *id; /* NULL ends a list */
    const char *path;
};

static enum atl_code list_datacenters(struct importer_reader *reader, const struct datacenter **ret_list,
                                      struct atl_error *err)
{
    struct importer_soap_objects found = {0};
    struct importer_soap_objects folders = {0};
    struct importer_reader_query query = {.type = "Datacenter", .paths = PATHS("name", "parent")};
    enum atl_code code = importer_reader_retrieve(reader, &query, &found, err);
    query.type = "Folder";
    if (code == ATL_OK)
        code = importer_reader_retrieve(reader, &query, &folders, err);
    if (code != ATL_OK)
        return code;

    struct datacenter *list = atl_arena_array(&reader->arena, struct datacenter, found.count + 1);
    for (size_t i = 0; i < found.count; i++)
        list[i] =
            (struct datacenter){atl_xml_child_text(found.items[i], "obj", &reader->arena),
                                importer_soap_datacenter_path(found.items[i], &folders, &reader->arena)};
    *ret_list = list;
    return ATL_OK;
}

/* Returns the machine's .vmx file, or NULL if its host is disconnected: such a machine has no properties. */
static Atoll__Storage__V1__EsxiFile *file_of(const struct datacenter *datacenter,
                                             const struct atl_xml *machine, struct atl_arena *arena)
{
    auto top = pb_storage_esxi_file();
    pb_storage_esxi_file_set_datacenter(&top, datacenter->path);
    return storage_esxi_file_resolve(&top, importer_soap_property(machine, "config.files.vmPathName", arena),
                                     arena);
}

static uint64_t size_of(const struct atl_xml *machine, const char *path, struct atl_arena *arena)
{
    uint64_t size = 0;
    return atl_uint_from_text(importer_soap_property(machine, path, arena), &size) ? size : 0;
}

enum atl_code importer_reader_list(struct importer_reader *reader, struct atl_error *err)
{
    struct atl_arena *arena = &reader->arena;
    const struct datacenter *datacenter = NULL;
    size_t capacity = 0;
    ATL_TRY(list_datacenters(reader, &datacenter, err));

    enum atl_code code = ATL_OK;
    for (; code == ATL_OK && datacenter->id != NULL; datacenter++) {
        const struct importer_reader_query query = {datacenter->id, "VirtualMachine",
                                                    PATHS("name", "config.files.vmPathName",
                                                          "summary.storage.committed",
                                                          "summary.storage.uncommitted")};
        struct importer_soap_objects machines = {0};
        code = importer_reader_retrieve(reader, &query, &machines, err);
        for (size_t i = 0; i < machines.count; i++) {
            const struct atl_xml *machine = machines.items[i];
            Atoll__Storage__V1__EsxiFile *file = file_of(datacenter, machine, arena);
            if (file == NULL)
                continue;
            file->name = storage_name_unescape(importer_soap_property(machine, "name", arena), arena);
            pb_storage_esxi_file_set_size_bytes(file,
                                                size_of(machine, "summary.storage.committed", arena) +
                                                    size_of(machine, "summary.storage.uncommitted", arena));
            pb_storage_reader_result_add_files(&reader->result, arena, &capacity, file);
        }
    }
    return code;
}

/* --- one machine --- */

struct machine_op {
    struct importer_reader *reader;
    const Atoll__Storage__V1__EsxiFile *file;
    const struct datacenter *datacenter;
    struct importer_soap_objects datastores; /* read when a disk needs them */
    struct atl_machine machine;
};

static enum atl_code find_datacenter(struct importer_reader *reader, const char *path,
                                     const struct datacenter **ret_datacenter, struct atl_error *err)
{
    ATL_TRY(list_datacenters(reader, ret_datacenter, err));
    for (; (*ret_datacenter)->id != NULL; (*ret_datacenter)++)
        if (strcmp((*ret_datacenter)->path, path) == 0)
            return ATL_OK;
    return atl_fail(err, ATL_E_ABSENT, NULL, "the server has no datacenter '%s'", path);
}

/* Warns if the machine is not powered off. One that is not registered on the server cannot run there. */
static enum atl_code read_power_state(struct machine_op *op, struct atl_error *err)
{
    struct atl_arena *arena = &op->reader->arena;
    const struct importer_reader_query query = {op->datacenter->id, "VirtualMachine",
                                                PATHS("config.files.vmPathName", "runtime.powerState")};
    struct importer_soap_objects machines = {0};
    ATL_TRY(importer_reader_retrieve(op->reader, &query, &machines, err));

    for (size_t i = 0; i < machines.count; i++) {
        const Atoll__Storage__V1__EsxiFile *file = file_of(op->datacenter, machines.items[i], arena);
        const char *state = importer_soap_property(machines.items[i], "runtime.powerState", arena);
        if (file != NULL && strcmp(file->datastore, op->file->datastore) == 0 &&
            strcmp(file->path, op->file->path) == 0 && strcmp(state, "poweredOff") != 0)
            atl_machine_warn(&op->machine, "guest-is-running", NULL, state);
    }
    return ATL_OK;
}

static enum atl_code read_settings(struct machine_op *op, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    struct importer_reader_request request = {.size = IMPORTER_VMX_MAX, .answer = &text};
    struct atl_error cause = {0};
    ATL_TRY(importer_reader_get(op->reader, op->file, &request, err));
    if (importer_vmx_read(text.data, text.length, &op->machine, &cause) == ATL_OK)
        return ATL_OK;
    return atl_fail(err, cause.code, NULL, "'%s': %s", storage_esxi_file_label(op->file, &op->reader->arena),
                    cause.text);
}

/*
 * Replaces the UUID of the file's datastore with its name. An absolute path has the UUID, but a URL needs the
 * name.
 */
static enum atl_code name_datastore(struct machine_op *op, Atoll__Storage__V1__EsxiFile *file,
                                    struct atl_error *err)
{
    const struct importer_reader_query query = {op->datacenter->id, "Datastore",
                                                PATHS("name", "summary.url")};
    if (op->datastores.count == 0)
        ATL_TRY(importer_reader_retrieve(op->reader, &query, &op->datastores, err));

    const char *name = importer_soap_datastore_name(&op->datastores, file->datastore, &op->reader->arena);
    if (name == NULL)
        return atl_fail(err, ATL_E_ABSENT, NULL,
                        "the disk '%s' is on the datastore '%s', which the server lacks", file->path,
                        file->datastore);
    pb_storage_esxi_file_set_datastore(file, name);
    return ATL_OK;
}

static enum atl_code locate_disk(struct machine_op *op, struct atl_machine_disk *disk, struct atl_error *err)
{
    Atoll__Storage__V1__EsxiFile *file = storage_esxi_file_resolve(op->file, disk->file, &op->reader->arena);
    struct importer_reader_disk found = {0};
    if (file == NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "the disk '%s' is not on a datastore", disk->file);

    enum atl_code code = disk->file[0] == '/' ? name_datastore(op, file, err) : ATL_OK;
    if (code == ATL_OK)
        code = importer_reader_open_disk(op->reader, file, &found, err);
    disk->file = storage_esxi_file_name(file, &op->reader->arena);
    disk->size_bytes = found.descriptor.size_bytes;
    return code;
}

enum atl_code importer_reader_machine(struct importer_reader *reader, struct atl_error *err)
{
    struct machine_op op = {
        .reader = reader, .file = reader->job->files[0], .machine = {.arena = &reader->arena}};
    ATL_TRY(find_datacenter(reader, op.file->datacenter, &op.datacenter, err));
    ATL_TRY(read_power_state(&op, err));
    ATL_TRY(read_settings(&op, err));
    for (size_t i = 0; i < op.machine.disk_count; i++)
        ATL_TRY(locate_disk(&op, &op.machine.disks[i], err));
    return atl_machine_translate(&op.machine, "esxi", &reader->result.metadata, err);
}

/* --- the machines of disks --- */

/* Looks at each <name> below the machine. Those in layoutEx.file have the form "[datastore] path". */
static bool has_file(const struct atl_xml *machine, const Atoll__Storage__V1__EsxiFile *wanted,
                     struct atl_arena *arena)
{
    for (const struct atl_xml *name = NULL; (name = atl_xml_find(machine, name, "name")) != NULL;) {
        const char *label = atl_xml_child_text(name->parent, "name", arena);
        const Atoll__Storage__V1__EsxiFile *file =
            label[0] == '[' ? storage_esxi_file_resolve(wanted, label, arena) : NULL;
        if (file != NULL && strcmp(file->datastore, wanted->datastore) == 0 &&
            strcmp(file->path, wanted->path) == 0)
            return true;
    }
    return false;
}

static enum atl_code list_power_states(struct importer_reader *reader, const char *path,
                                       struct importer_soap_objects *ret_machines, struct atl_error *err)
{
    const struct datacenter *datacenter = NULL;
    ATL_TRY(find_datacenter(reader, path, &datacenter, err));
    const struct importer_reader_query query = {datacenter->id, "VirtualMachine",
                                                PATHS("name", "runtime.powerState", "layoutEx.file")};
    *ret_machines = (struct importer_soap_objects){0};
    return importer_reader_retrieve(reader, &query, ret_machines, err);
}

enum atl_code importer_reader_check_off(struct importer_reader *reader, struct atl_error *err)
{
    struct atl_arena *arena = &reader->arena;
    struct importer_soap_objects machines = {0};
    Atoll__Storage__V1__EsxiFile *const *disks = reader->job->files;
    for (size_t i = 0; i < reader->job->n_files; i++) {
        if (i == 0 || strcmp(disks[i]->datacenter, disks[i - 1]->datacenter) != 0)
            ATL_TRY(list_power_states(reader, disks[i]->datacenter, &machines, err));
        for (size_t k = 0; k < machines.count; k++) {
            const struct atl_xml *machine = machines.items[k];
            if (strcmp(importer_soap_property(machine, "runtime.powerState", arena), "poweredOff") != 0 &&
                has_file(machine, disks[i], arena))
                return atl_fail(
                    err, ATL_E_STATE, NULL,
                    "'%s' belongs to the machine '%s', which is running or suspended; shut it down first",
                    storage_esxi_file_label(disks[i], arena),
                    storage_name_unescape(importer_soap_property(machine, "name", arena), arena));
        }
    }
    return ATL_OK;
}
