/* The verbs "list" and "machine": list the machines of a server, and describe one of them. */
#include <string.h>

#include "atoll/storage/v1/import.msg.h"
#include "core/import/names.h"
#include "core/machines/vmx.h"
#include "machines/reader.h"
#include "pure/number.h"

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
    Atoll__Storage__V1__EsxiFile top = pb_storage_esxi_file();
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

static enum atl_code find_datacenter(struct machine_op *op, struct atl_error *err)
{
    ATL_TRY(list_datacenters(op->reader, &op->datacenter, err));
    for (; op->datacenter->id != NULL; op->datacenter++)
        if (strcmp(op->datacenter->path, op->file->datacenter) == 0)
            return ATL_OK;
    return atl_fail(err, ATL_E_ABSENT, NULL, "the server has no datacenter '%s'", op->file->datacenter);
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
    ATL_TRY(find_datacenter(&op, err));
    ATL_TRY(read_power_state(&op, err));
    ATL_TRY(read_settings(&op, err));
    for (size_t i = 0; i < op.machine.disk_count; i++)
        ATL_TRY(locate_disk(&op, &op.machine.disks[i], err));
    return atl_machine_translate(&op.machine, "esxi", &reader->result.metadata, err);
}
