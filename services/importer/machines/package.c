/* The verbs "ova" and "ovf". An archive is not unpacked: each member is a range of its bytes. */
#include <archive.h>
#include <archive_entry.h>
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "atoll/storage/v1/import.msg.h"
#include "core/import/package.h"
#include "core/probe.h"
#include "import/format/ovf.h"
#include "io/xml_read.h"
#include "machines/reader.h"

constexpr int PACKAGE_FD = 3;
constexpr int BLOCK_BYTES = 16384;
constexpr int ENTRIES_MAX = 4 * STORAGE_MEMBERS_MAX;

static enum atl_code read_machine(struct importer_reader *reader, uint64_t offset, uint64_t size,
                                  struct atl_error *err)
{
    struct atl_machine machine = {.arena = &reader->arena, .configuration = reader->job->configuration};
    struct atl_xml *envelope = NULL;
    const size_t length = size <= ATL_XML_MAX_BYTES ? (size_t)size : ATL_XML_MAX_BYTES + 1;
    char *text = atl_arena_alloc(&reader->arena, length + 1);
    const ssize_t count = pread(PACKAGE_FD, text, length, (off_t)offset);
    if (count != (ssize_t)length)
        return atl_fail(err, ATL_E_IO, NULL, "cannot read the file: %s",
                        strerror(count < 0 ? errno : ENODATA));

    ATL_TRY(atl_xml_read(text, length, &reader->arena, &envelope, err));
    ATL_TRY(atl_ovf_read(envelope, &machine, err));
    for (size_t i = 0; i < machine.other_disk_count; i++) {
        auto disk = pb_storage_import_disk_new(&reader->arena);
        pb_storage_import_disk_set_volid(disk, machine.other_disks[i].file);
        pb_storage_import_disk_set_size(disk, machine.other_disks[i].size_bytes);
        pb_storage_reader_result_add_other_disks(&reader->result, &reader->arena, NULL, disk);
    }
    return atl_machine_translate(&machine, reader->job->verb, &reader->result.metadata, err);
}

static uint64_t package_bytes(void)
{
    const off_t end = lseek(PACKAGE_FD, 0, SEEK_END);
    return end > 0 && lseek(PACKAGE_FD, 0, SEEK_SET) == 0 ? (uint64_t)end : 0;
}

enum atl_code importer_reader_ovf(struct importer_reader *reader, struct atl_error *err)
{
    return read_machine(reader, 0, package_bytes(), err);
}

static enum atl_code check_head(struct atl_error *err)
{
    uint8_t head[STORAGE_SECTOR] = {0};
    if (pread(PACKAGE_FD, head, sizeof head, 0) < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot read the file: %s", strerror(errno));
    if (storage_probe_is_tar(head))
        return ATL_OK;

    const char *format = storage_probe_head(head);
    if (format != NULL && strcmp(format, "tar") == 0)
        return atl_fail(err, ATL_E_INVALID, NULL, "the archive is damaged at its beginning");
    if (format != NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "the content is %s, but an OVA file is a plain tar archive",
                        format);
    return atl_fail(err, ATL_E_INVALID, NULL, "the file is not a tar archive");
}

static const char *find_oddity(struct archive_entry *entry)
{
    if (archive_entry_hardlink(entry) != NULL || archive_entry_filetype(entry) == AE_IFLNK)
        return "a link";
    if (archive_entry_filetype(entry) != AE_IFREG)
        return "a special file";
    return archive_entry_sparse_count(entry) > 0 ? "stored as a sparse file" : NULL;
}

static enum atl_code read_members(struct importer_reader *reader, struct archive *archive, uint64_t size,
                                  struct atl_error *err)
{
    const char *last = "";
    for (int count = 0; count < ENTRIES_MAX; count++) {
        struct archive_entry *entry = NULL;
        const int status = archive_read_next_header(archive, &entry);
        if (status == ARCHIVE_EOF)
            return ATL_OK;
        if ((status != ARCHIVE_OK && status != ARCHIVE_WARN) || archive_entry_pathname(entry) == NULL)
            return atl_fail(err, ATL_E_INVALID, NULL,
                            "the archive is damaged or truncated after the member '%s'", last);
        last = atl_arena_strdup(&reader->arena, archive_entry_pathname(entry));
        const struct storage_tar_entry found = {.name = last,
                                                .oddity = find_oddity(entry),
                                                .offset = (uint64_t)archive_filter_bytes(archive, 0),
                                                .size_bytes = (uint64_t)archive_entry_size(entry)};
        if (archive_entry_filetype(entry) != AE_IFDIR &&
            storage_members_add(&reader->result, &found, size, &reader->arena, err) != ATL_OK)
            return ATL_E_INVALID;
    }
    return atl_fail(err, ATL_E_INVALID, NULL, "the archive has more than %d entries", ENTRIES_MAX);
}

static void free_archive(struct archive **archive)
{
    (void)archive_read_free(*archive);
}

enum atl_code importer_reader_ova(struct importer_reader *reader, struct atl_error *err)
{
    ATL_CLEANUP(free_archive) struct archive *archive = archive_read_new();
    const uint64_t size = package_bytes();
    struct atl_error cause = {0};
    ATL_TRY(check_head(err));
    if (archive_read_support_format_tar(archive) != ARCHIVE_OK ||
        archive_read_open_fd(archive, PACKAGE_FD, BLOCK_BYTES) != ARCHIVE_OK)
        return atl_fail(err, ATL_E_INVALID, NULL, "the archive is damaged at its beginning");

    ATL_TRY(read_members(reader, archive, size, err));
    ATL_TRY(storage_members_finish(&reader->result, err));
    const Atoll__Storage__V1__ArchiveMember *ovf = reader->result.members[0];
    enum atl_code code = read_machine(reader, ovf->offset, ovf->size_bytes, &cause);
    return code == ATL_OK ? code : atl_fail(err, code, cause.field, "%s: %s", ovf->name, cause.text);
}
