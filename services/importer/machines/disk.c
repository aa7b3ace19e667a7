/* Reads the flat disks of an ESXi host. */
#include "atoll/storage/v1/import.msg.h"
#include "core/import/names.h"
#include "core/probe.h"
#include "machines/reader.h"

enum atl_code importer_reader_open_disk(struct importer_reader *reader,
                                        const Atoll__Storage__V1__EsxiFile *file,
                                        struct importer_reader_disk *ret_disk, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    struct importer_reader_request request = {.size = IMPORTER_DESCRIPTOR_MAX, .answer = &text};
    struct importer_reader_disk disk = {.file = file};
    const char *label = storage_esxi_file_label(file, &reader->arena);
    struct atl_error cause = {0};
    ATL_TRY(importer_reader_get(reader, file, &request, err));
    if (importer_descriptor_read(text.data, text.length, &reader->arena, &disk.descriptor, &cause) != ATL_OK)
        return atl_fail(err, cause.code, NULL, "'%s': %s", label, cause.text);

    disk.flat = storage_esxi_file_resolve(file, disk.descriptor.flat_file, &reader->arena);
    if (disk.flat == NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "'%s' names no flat file", label);
    *ret_disk = disk;
    return ATL_OK;
}

enum atl_code importer_reader_read_disk(struct importer_reader *reader,
                                        const struct importer_reader_disk *disk, uint64_t offset, size_t size,
                                        struct atl_buf *data, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct importer_reader_request request = {.offset = offset, .size = size, .answer = data};
    ATL_TRY(importer_reader_get(reader, disk->flat, &request, err));

    const char *label = storage_esxi_file_label(disk->flat, &arena);
    if (request.status != 206 || request.file_bytes == 0)
        return atl_fail(err, ATL_E_IO, NULL, "the server does not send the requested part of '%s'", label);
    if (request.file_bytes < disk->descriptor.size_bytes)
        return atl_fail(err, ATL_E_INVALID, NULL,
                        "'%s' is truncated: it has %" PRIu64 " of %" PRIu64 " bytes", label,
                        request.file_bytes, disk->descriptor.size_bytes);
    if (data->length != size)
        return atl_fail(err, ATL_E_IO, NULL, "the server sent %zu instead of %zu bytes of '%s'", data->length,
                        size, label);
    return ATL_OK;
}

enum atl_code importer_reader_disks(struct importer_reader *reader, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf sector = {0};
    ATL_TRY(importer_reader_check_off(reader, err));
    for (size_t i = 0; i < reader->job->n_files; i++) {
        Atoll__Storage__V1__EsxiFile *file = reader->job->files[i];
        struct importer_reader_disk disk = {0};
        ATL_TRY(importer_reader_open_disk(reader, file, &disk, err));
        ATL_TRY(importer_reader_read_disk(reader, &disk, 0, STORAGE_SECTOR, &sector, err));
        pb_storage_esxi_file_set_size_bytes(file, disk.descriptor.size_bytes);
        pb_storage_reader_result_add_files(&reader->result, &reader->arena, NULL, file);
    }
    return ATL_OK;
}
