/* Checks OVA and OVF files, and finds their disks; see import.h. */
#include <errno.h>
#include <fcntl.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "atoll/storage/v1/import.msg.h"
#include "core/import/names.h"
#include "import/format/machine.h"
#include "import/import.h"
#include "io/loop.h"
#include "tools/run_reader.h"
#include "tools/source.h"

constexpr int HASH_BLOCK = 1 << 20;
constexpr int ROUNDING_BYTES = 1 << 20;
/* A request checks its disks one after the other, and has 10 seconds for all. */
#define EARLY_CHECK_BYTES (UINT64_C(4) << 30)
constexpr atl_ns EARLY_CHECK_TIMEOUT = 3 * ATL_SECOND;

struct package {
    const struct storage_foreign *origin;
    const struct storage_driver *driver;
    int fd;
    Atoll__Storage__V1__ReaderResult *contents;
    const char *manifest; /* NULL: it has none */
    size_t manifest_size;
};

static void package_done(struct package *package)
{
    storage_close_fd(&package->fd);
}

/* --- checksums --- */

static void free_digest(EVP_MD_CTX **digest)
{
    EVP_MD_CTX_free(*digest);
}

/* `end` is monotonic, or 0. Errors: also ATL_E_DEADLINE. */
static enum atl_code verify_until(const struct storage_foreign *file, int fd, const atomic_bool *stop,
                                  atl_ns end, struct atl_error *err)
{
    ATL_CLEANUP(free_digest) EVP_MD_CTX *digest = EVP_MD_CTX_new();
    ATL_FREE_AT_EXIT uint8_t *block = atl_alloc0(HASH_BLOCK);
    uint8_t sum[EVP_MAX_MD_SIZE];
    char digits[2 * EVP_MAX_MD_SIZE + 1] = "";
    unsigned int length = 0;
    bool works = digest != NULL &&
                 EVP_DigestInit_ex(digest, EVP_get_digestbyname(file->checksum.algorithm), NULL) == 1;
    for (uint64_t done = 0; works && done < file->length;) {
        const size_t part = file->length - done < HASH_BLOCK ? (size_t)(file->length - done) : HASH_BLOCK;
        const ssize_t count = pread(fd, block, part, (off_t)(file->offset + done));
        if (count <= 0)
            return atl_fail(err, ATL_E_IO, NULL, "cannot read '%s': %s", file->member,
                            strerror(count < 0 ? errno : ENODATA));
        if (stop != NULL && atomic_load(stop))
            return atl_fail(err, ATL_E_CANCELLED, NULL, "the import was stopped");
        if (end != 0 && atl_clock_monotonic() > end)
            return ATL_E_DEADLINE;
        works = EVP_DigestUpdate(digest, block, (size_t)count) == 1;
        done += (uint64_t)count;
    }
    if (!works || EVP_DigestFinal_ex(digest, sum, &length) != 1)
        return atl_fail(err, ATL_E_INTERNAL, NULL, "cannot compute a checksum with %s",
                        file->checksum.algorithm);
    for (size_t i = 0; i < length; i++)
        (void)snprintf(digits + 2 * i, 3, "%02x", sum[i]);
    if (strcmp(digits, file->checksum.digits) == 0)
        return ATL_OK;
    return atl_fail(err, ATL_E_INVALID, NULL,
                    "'%s' is damaged or was changed: its %s checksum differs from that in the manifest",
                    file->member, file->checksum.algorithm);
}

enum atl_code storage_package_verify(const struct storage_foreign *file, int fd, const atomic_bool *stop,
                                     struct atl_error *err)
{
    return verify_until(file, fd, stop, 0, err);
}

/* --- the files of a package --- */

static enum atl_code open_in_archive(const struct package *package, struct storage_foreign *file, int *ret_fd,
                                     struct atl_error *err)
{
    const Atoll__Storage__V1__ArchiveMember *member = storage_members_find(package->contents, file->member);
    if (member == NULL) /* the name may be written as a URL */
        member = storage_members_find(package->contents, storage_name_unescape(file->member, file->arena));
    if (member == NULL)
        return atl_fail(err, ATL_E_ABSENT, NULL, "the archive lacks the member '%s'", file->member);
    file->member = member->name;
    file->offset = member->offset;
    file->length = member->size_bytes;
    *ret_fd = fcntl(package->fd, F_DUPFD_CLOEXEC, 0);
    return *ret_fd >= 0 ? ATL_OK
                        : atl_fail(err, ATL_E_LIMIT, NULL, "cannot open the archive: %s", strerror(errno));
}

/* An upload may have changed the name. */
static enum atl_code open_beside(const struct package *package, struct storage_foreign *file, int *ret_fd,
                                 struct atl_error *err)
{
    const char *name = storage_member_plain(file->member);
    const char *decoded = storage_name_unescape(name, file->arena);
    struct storage_volume volume = package->origin->package;
    struct storage_volume uploaded = {0};
    (void)storage_upload_name(STORAGE_IMPORT, decoded, &uploaded, NULL); /* otherwise it has no name */
    const char *const names[] = {name, decoded, uploaded.file};
    for (size_t i = 0; i < ATL_COUNT(names); i++) {
        if (!storage_file_name_ok(names[i]) || !atl_copy(volume.file, sizeof volume.file, names[i]))
            continue;
        const enum atl_code code = package->driver->open(package->origin->storage, &volume, ret_fd, err);
        if (code == ATL_E_ABSENT)
            continue;
        const off_t end = code == ATL_OK ? lseek(*ret_fd, 0, SEEK_END) : 0;
        file->length = end > 0 ? (uint64_t)end : 0;
        file->member = i == 0 ? name : decoded;
        return code;
    }
    return atl_fail(err, ATL_E_ABSENT, NULL, "'%s' is missing; upload it to the same storage", name);
}

/* Sets the range of file->member, and its checksum. The caller closes *ret_fd, also after an error. */
static enum atl_code open_file(const struct package *package, struct storage_foreign *file, int *ret_fd,
                               struct atl_error *err)
{
    if (package->origin->package.format == STORAGE_OVA)
        ATL_TRY(open_in_archive(package, file, ret_fd, err));
    else
        ATL_TRY(open_beside(package, file, ret_fd, err));
    if (package->manifest == NULL)
        return ATL_OK;
    return storage_manifest_find(package->manifest, package->manifest_size, file->member, file->arena,
                                 &file->checksum, err);
}

static const char *ovf_name(const struct package *package)
{
    return package->contents->n_members > 0 ? package->contents->members[0]->name
                                            : package->origin->package.file;
}

/* An archive that was renamed may have a manifest of another name. */
static const char *manifest_name(const struct package *package)
{
    const char *ovf = ovf_name(package);
    for (size_t i = 0; i < package->contents->n_members; i++)
        if (storage_name_ends_with(package->contents->members[i]->name, ".mf"))
            return package->contents->members[i]->name;
    return atl_arena_format(package->origin->arena, "%.*s.mf", (int)(strlen(ovf) - strlen(".ovf")), ovf);
}

static enum atl_code read_manifest(struct package *package, struct atl_error *err)
{
    struct storage_foreign file = {.arena = package->origin->arena, .member = manifest_name(package)};
    ATL_CLOSE_AT_EXIT int fd = -1;
    const enum atl_code code = open_file(package, &file, &fd, err);
    if (code != ATL_OK)
        return code == ATL_E_ABSENT ? ATL_OK : code;
    if (file.length > STORAGE_MANIFEST_MAX)
        return atl_fail(err, ATL_E_INVALID, NULL, "the manifest '%s' is larger than 1 MiB", file.member);
    char *text = atl_arena_alloc(file.arena, (size_t)file.length + 1);
    if (pread(fd, text, (size_t)file.length, (off_t)file.offset) != (ssize_t)file.length)
        return atl_fail(err, ATL_E_IO, NULL, "cannot read the manifest '%s'", file.member);
    package->manifest = text;
    package->manifest_size = (size_t)file.length;
    return ATL_OK;
}

static enum atl_code verify_ovf(const struct package *package, struct atl_error *err)
{
    struct storage_foreign file = {.arena = package->origin->arena, .member = ovf_name(package)};
    ATL_CLOSE_AT_EXIT int fd = -1;
    ATL_TRY(open_file(package, &file, &fd, err));
    return file.checksum.algorithm != NULL ? storage_package_verify(&file, fd, NULL, err) : ATL_OK;
}

static enum atl_code open_package(struct package *package, struct atl_error *err)
{
    const struct storage_foreign *origin = package->origin;
    auto job = pb_storage_reader_job();
    pb_storage_reader_job_set_verb(&job, storage_format_to_text(origin->package.format));
    pb_storage_reader_job_set_configuration(&job, origin->configuration);
    ATL_TRY(storage_driver_require(origin->storage, &package->driver, err));
    ATL_TRY(package->driver->activate(origin->storage, err));
    ATL_TRY(package->driver->open(origin->storage, &origin->package, &package->fd, err));
    ATL_TRY(storage_reader_run(&(struct storage_reader_run){&job, &package->fd, 1}, origin->arena,
                               &package->contents, err));
    if (package->contents->metadata == NULL)
        return atl_fail(err, ATL_E_INTERNAL, NULL, "atoll-import did not describe the machine");
    ATL_TRY(read_manifest(package, err));
    return verify_ovf(package, err);
}

/* --- disks --- */

static enum atl_code open_disk(const struct package *package, const Atoll__Storage__V1__ImportDisk *described,
                               struct storage_foreign *disk, int *ret_fd, struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int fd = -1;
    struct atl_error cause = {0};
    disk->member = described->volid;
    enum atl_code code = open_file(package, disk, &fd, &cause);
    if (code != ATL_OK)
        return atl_fail_as(err, code == ATL_E_ABSENT ? ATL_E_INVALID : code, NULL, cause.text, cause.coding);
    const struct storage_part part = {fd, disk->offset, disk->length};
    code = storage_source_probe_part(&part, disk->member, &disk->format, &disk->size_bytes, &cause);
    if (code != ATL_OK)
        return atl_fail(err, code, NULL, "'%s': %s", disk->member, cause.text);
    if (storage_format_is_compressed(disk->format) && disk->format != STORAGE_GZIP)
        return atl_fail(err, ATL_E_INVALID, NULL, "'%s' is compressed with %s, but OVF allows only gzip",
                        disk->member, storage_format_to_text(disk->format));
    if (disk->format == STORAGE_GZIP && described->size > 0)
        disk->size_bytes = described->size;
    *ret_fd = ATL_STEAL_FD(fd);
    return ATL_OK;
}

/* Only a missing package is ATL_E_ABSENT, and that error names it already. */
static enum atl_code name_package(const struct storage_foreign *origin, const struct atl_error *cause,
                                  struct atl_error *err)
{
    if (cause->code == ATL_E_ABSENT)
        return atl_fail_as(err, cause->code, NULL, cause->text, cause->coding);
    return atl_fail_at(err, cause->code, cause->field,
                       storage_volume_to_text(&origin->package, origin->arena), cause->text, cause->coding);
}

static enum atl_code open_named_disk(const struct package *package, struct storage_foreign *disk, int *ret_fd,
                                     struct atl_error *err)
{
    const Atoll__Storage__V1__ImportDiskMap *disks = package->contents->metadata->disks;
    for (size_t i = 0; i < disks->n_entry + package->contents->n_other_disks; i++) {
        const Atoll__Storage__V1__ImportDisk *described =
            i < disks->n_entry ? disks->entry[i]->value : package->contents->other_disks[i - disks->n_entry];
        if (described->volid != NULL && strcmp(storage_member_plain(described->volid), disk->member) == 0)
            return open_disk(package, described, disk, ret_fd, err);
    }
    return atl_fail(err, ATL_E_INVALID, NULL, "the machine has no disk '%s'", disk->member);
}

enum atl_code storage_package_open_disk(struct storage_foreign *disk, int *ret_fd, struct atl_error *err)
{
    ATL_CLEANUP(package_done) struct package package = {.origin = disk, .fd = -1};
    struct atl_error cause = {0};
    if (open_package(&package, &cause) != ATL_OK || open_named_disk(&package, disk, ret_fd, &cause) != ATL_OK)
        return name_package(disk, &cause, err);
    return ATL_OK;
}

enum atl_code storage_package_verify_early(const struct storage_foreign *disk, int fd, struct atl_error *err)
{
    struct atl_error cause = {0};
    if (disk->checksum.algorithm == NULL || disk->length > EARLY_CHECK_BYTES)
        return ATL_OK;
    const enum atl_code code =
        verify_until(disk, fd, NULL, atl_clock_monotonic() + EARLY_CHECK_TIMEOUT, &cause);
    return code == ATL_OK || code == ATL_E_DEADLINE ? ATL_OK : name_package(disk, &cause, err);
}

static enum atl_code describe_disk(const struct package *package,
                                   const Atoll__Storage__V1__ImportDiskEntry *entry, struct atl_error *err)
{
    struct atl_arena *arena = package->origin->arena;
    struct storage_foreign disk = {.arena = arena};
    ATL_CLOSE_AT_EXIT int fd = -1;
    if (entry->value->volid == NULL)
        return ATL_OK;
    ATL_TRY(open_disk(package, entry->value, &disk, &fd, err));
    if (disk.format == STORAGE_GZIP)
        pb_storage_import_metadata_add_warnings(
            package->contents->metadata, arena, NULL,
            atl_machine_warning("ova-needs-extracting", entry->key, NULL, arena));
    if (entry->value->size > disk.size_bytes + ROUNDING_BYTES)
        pb_storage_import_metadata_add_warnings(
            package->contents->metadata, arena, NULL,
            atl_machine_warning("disk-is-smaller", entry->key, NULL, arena));
    pb_storage_import_disk_set_size(entry->value, disk.size_bytes);
    entry->value->volid =
        atl_arena_format(arena, "%s/%s", storage_volume_to_text(&package->origin->package, arena),
                         storage_name_escape(storage_member_plain(entry->value->volid), arena));
    return ATL_OK;
}

enum atl_code storage_package_describe(const struct storage_foreign *machine,
                                       Atoll__Storage__V1__ImportMetadata **ret_metadata,
                                       struct atl_error *err)
{
    ATL_CLEANUP(package_done) struct package package = {.origin = machine, .fd = -1};
    struct atl_error cause = {0};
    if (open_package(&package, &cause) != ATL_OK)
        return name_package(machine, &cause, err);
    const Atoll__Storage__V1__ImportDiskMap *disks = package.contents->metadata->disks;
    for (size_t i = 0; i < disks->n_entry; i++)
        if (describe_disk(&package, disks->entry[i], &cause) != ATL_OK)
            return name_package(machine, &cause, err);
    *ret_metadata = package.contents->metadata;
    return ATL_OK;
}
