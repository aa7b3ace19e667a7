/* Volume ids; see volume.h. */
#include "core/volume.h"

#include <stdio.h>
#include <string.h>

#include "core/lun.h"
#include "pure/base/text.h"
#include "pure/formats/letters.h"
#include "pure/formats/utf8.h"
#include "pure/storage/archive_name.h"

static const char *const content_texts[STORAGE_CONTENTS] = {
    [STORAGE_IMAGES] = "images", [STORAGE_ROOTDIR] = "rootdir", [STORAGE_VZTMPL] = "vztmpl",
    [STORAGE_ISO] = "iso",       [STORAGE_BACKUP] = "backup",   [STORAGE_SNIPPETS] = "snippets",
    [STORAGE_IMPORT] = "import", [STORAGE_NO_CONTENT] = "none",
};

static const char *const format_texts[STORAGE_FORMATS] = {
    [STORAGE_RAW] = "raw",       [STORAGE_QCOW2] = "qcow2",     [STORAGE_VMDK] = "vmdk",
    [STORAGE_SUBVOL] = "subvol", [STORAGE_ISO_IMAGE] = "iso",   [STORAGE_TGZ] = "tgz",
    [STORAGE_TXZ] = "txz",       [STORAGE_TZST] = "tzst",       [STORAGE_TBZ2] = "tbz2",
    [STORAGE_TAR] = "tar",       [STORAGE_VMA] = "vma",         [STORAGE_OVA] = "ova",
    [STORAGE_OVF] = "ovf",       [STORAGE_SNIPPET] = "snippet", [STORAGE_VDI] = "vdi",
    [STORAGE_VHD] = "vhd",       [STORAGE_VHDX] = "vhdx",       [STORAGE_GZIP] = "gzip",
    [STORAGE_XZ] = "xz",         [STORAGE_ZSTD] = "zstd",       [STORAGE_BZIP2] = "bzip2",
    [STORAGE_PBS_VM] = "pbs-vm", [STORAGE_PBS_CT] = "pbs-ct",   [STORAGE_VMX] = "vmx",
};

/* The file extensions of each content type and their formats. Longer matches come first. */
static const struct ending {
    const char *text;
    enum storage_content content;
    enum storage_format format;
} endings[] = {
    {".raw", STORAGE_IMAGES, STORAGE_RAW},      {".qcow2", STORAGE_IMAGES, STORAGE_QCOW2},
    {".vmdk", STORAGE_IMAGES, STORAGE_VMDK},    {".subvol", STORAGE_IMAGES, STORAGE_SUBVOL},
    {".iso", STORAGE_ISO, STORAGE_ISO_IMAGE},   {".img", STORAGE_ISO, STORAGE_ISO_IMAGE},
    {".tar.gz", STORAGE_VZTMPL, STORAGE_TGZ},   {".tgz", STORAGE_VZTMPL, STORAGE_TGZ},
    {".tar.xz", STORAGE_VZTMPL, STORAGE_TXZ},   {".tar.zst", STORAGE_VZTMPL, STORAGE_TZST},
    {".tar.bz2", STORAGE_VZTMPL, STORAGE_TBZ2}, {".tar", STORAGE_VZTMPL, STORAGE_TAR},
    {".qcow2", STORAGE_IMPORT, STORAGE_QCOW2},  {".raw", STORAGE_IMPORT, STORAGE_RAW},
    {".img", STORAGE_IMPORT, STORAGE_RAW},      {".vmdk", STORAGE_IMPORT, STORAGE_VMDK},
    {".ova", STORAGE_IMPORT, STORAGE_OVA},      {".ovf", STORAGE_IMPORT, STORAGE_OVF},
    {".vdi", STORAGE_IMPORT, STORAGE_VDI},      {".vhd", STORAGE_IMPORT, STORAGE_VHD},
    {".vhdx", STORAGE_IMPORT, STORAGE_VHDX},    {".gz", STORAGE_IMPORT, STORAGE_GZIP},
    {".xz", STORAGE_IMPORT, STORAGE_XZ},        {".zst", STORAGE_IMPORT, STORAGE_ZSTD},
    {".bz2", STORAGE_IMPORT, STORAGE_BZIP2},    {".tar.gz", STORAGE_BACKUP, STORAGE_TGZ},
    {".tgz", STORAGE_BACKUP, STORAGE_TGZ},      {".tar.zst", STORAGE_BACKUP, STORAGE_TZST},
    {".tar", STORAGE_BACKUP, STORAGE_TAR},      {".vma.zst", STORAGE_BACKUP, STORAGE_VMA},
    {".vma.gz", STORAGE_BACKUP, STORAGE_VMA},   {".vma", STORAGE_BACKUP, STORAGE_VMA},
    {".vma.lzo", STORAGE_BACKUP, STORAGE_VMA},  {".tar.lzo", STORAGE_BACKUP, STORAGE_TAR},
    {".tar.bz2", STORAGE_BACKUP, STORAGE_TBZ2}, {"", STORAGE_SNIPPETS, STORAGE_SNIPPET},
};

const char *storage_content_to_text(enum storage_content content)
{
    atl_assert(content < STORAGE_CONTENTS);
    return content_texts[content];
}

bool storage_content_from_text(const char *text, size_t length, enum storage_content *ret_content)
{
    for (size_t i = 0; i < STORAGE_CONTENTS; i++) {
        if (strlen(content_texts[i]) == length && memcmp(content_texts[i], text, length) == 0) {
            *ret_content = (enum storage_content)i;
            return true;
        }
    }
    return false;
}

const char *storage_format_to_text(enum storage_format format)
{
    atl_assert(format < STORAGE_FORMATS);
    return format_texts[format];
}

bool storage_format_from_text(const char *text, enum storage_format *ret_format)
{
    for (size_t i = 0; i < STORAGE_FORMATS; i++) {
        if (strcmp(format_texts[i], text) == 0) {
            *ret_format = (enum storage_format)i;
            return true;
        }
    }
    return false;
}

static bool is_letter(char c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
}

static bool is_digit(char c)
{
    return c >= '0' && c <= '9';
}

static bool storage_id_ok(const char *text, size_t length)
{
    if (length < 2 || length >= STORAGE_ID_MAX || !is_letter(text[0]))
        return false;
    for (size_t i = 1; i < length; i++) {
        if (!is_letter(text[i]) && !is_digit(text[i]) && strchr("-_.", text[i]) == NULL)
            return false;
    }
    return is_letter(text[length - 1]) || is_digit(text[length - 1]);
}

static bool file_ok(const char *text, size_t length)
{
    if (length == 0 || length >= STORAGE_FILE_MAX || text[0] == '.' || text[0] == '-')
        return false;
    for (size_t i = 0; i < length; i++) {
        unsigned char c = (unsigned char)text[i];
        if (c < 0x20 || c == 0x7f || c == '/' || c == ',' || c == ';' || c == '\\')
            return false;
    }
    return atl_utf8_valid(text, length);
}

bool storage_file_name_ok(const char *file)
{
    return file_ok(file, strnlen(file, STORAGE_FILE_MAX));
}

static bool ends_with(const char *text, size_t length, const char *ending)
{
    size_t size = strlen(ending);
    return length > size && strncasecmp(text + length - size, ending, size) == 0;
}

bool storage_format_of_name(enum storage_content content, const char *file, enum storage_format *ret_format)
{
    size_t length = strlen(file);
    for (size_t i = 0; i < ATL_COUNT(endings); i++) {
        if (endings[i].content == content && ends_with(file, length, endings[i].text)) {
            *ret_format = endings[i].format;
            return true;
        }
    }
    return false;
}

/* Parses a decimal guest id without sign or leading zero. Returns its length, or 0 if it is invalid. */
static size_t parse_vmid(const char *text, uint32_t *ret_vmid)
{
    uint64_t value = 0;
    size_t used = 0;
    for (; used < 10 && is_digit(text[used]); used++)
        value = value * 10 + (uint64_t)(text[used] - '0');
    if (text[0] == '0' || value < STORAGE_VMID_MIN || value > STORAGE_VMID_MAX)
        return 0;
    *ret_vmid = (uint32_t)value;
    return used;
}

/* Disks: letters, digits and _.+- only, since these names go into guest configurations. */
static bool disk_file_ok(const char *file)
{
    if (!is_letter(file[0]) && !is_digit(file[0]))
        return false;
    for (const char *at = file; *at != '\0'; at++) {
        if (!is_letter(*at) && !is_digit(*at) && strchr("-_.+", *at) == NULL)
            return false;
    }
    return true;
}

static uint32_t backup_owner(const char *file)
{
    static const char *const kinds[] = {"vzdump-qemu-", "vzdump-lxc-"};
    for (size_t i = 0; i < ATL_COUNT(kinds); i++) {
        size_t length = strlen(kinds[i]);
        uint32_t vmid = 0;
        if (strncmp(file, kinds[i], length) == 0 && parse_vmid(file + length, &vmid) > 0)
            return vmid;
    }
    return 0;
}

bool storage_volume_of_file(enum storage_content content, uint32_t vmid, const char *file,
                            struct storage_volume *ret_volume)
{
    struct storage_volume volume = {.content = content, .vmid = vmid};
    if (!storage_file_name_ok(file) || !storage_format_of_name(content, file, &volume.format))
        return false;
    (void)atl_copy(volume.file, sizeof volume.file, file); /* fits: storage_file_name_ok */
    if (content == STORAGE_IMAGES) {
        if (!disk_file_ok(file) || vmid < STORAGE_VMID_MIN || vmid > STORAGE_VMID_MAX)
            return false;
        volume.base = atl_text_begins(file, "base-");
        if (volume.format == STORAGE_SUBVOL)
            volume.content = STORAGE_ROOTDIR;
        (void)snprintf(volume.name, sizeof volume.name, "%u/%s", vmid, file);
    } else {
        if (content == STORAGE_BACKUP)
            volume.vmid = backup_owner(file);
        (void)snprintf(volume.name, sizeof volume.name, "%s/%s", storage_content_to_text(content), file);
    }
    *ret_volume = volume;
    return true;
}

/* Parses "100/vm-100-disk-0.raw". For a linked clone, the name of the base volume precedes it. */
static bool parse_disk(const char *name, struct storage_volume *ret_volume)
{
    uint32_t vmid = 0;
    size_t used = parse_vmid(name, &vmid);
    if (used == 0 || name[used] != '/')
        return false;
    const char *file = name + used + 1;
    const char *slash = strchr(file, '/');
    if (slash == NULL)
        return storage_volume_of_file(STORAGE_IMAGES, vmid, file, ret_volume);
    struct storage_volume below;
    struct storage_volume clone;
    char first[STORAGE_NAME_MAX] = "";
    size_t length = (size_t)(slash - name);
    if (length >= sizeof first || strchr(slash + 1, '/') != strrchr(slash + 1, '/'))
        return false;
    memcpy(first, name, length);
    first[length] = '\0';
    if (!parse_disk(first, &below) || !below.base || !parse_disk(slash + 1, &clone) || clone.base)
        return false;
    if (!atl_copy(clone.name, sizeof clone.name, name))
        return false;
    (void)atl_copy(clone.parent, sizeof clone.parent, first);
    *ret_volume = clone;
    return true;
}

static bool read_plain(const char *file, struct storage_volume *ret_volume)
{
    const bool is_folder = atl_text_begins(file, "subvol-") || atl_text_begins(file, "basevol-");
    struct storage_volume volume = {.base = atl_text_begins(file, "base"), .is_plain = true};
    if (!storage_file_name_ok(file) || !disk_file_ok(file) ||
        (!is_folder && !atl_text_begins(file, "base-") && !atl_text_begins(file, "vm-")))
        return false;
    const char *owner = strchr(file, '-') + 1;
    const size_t used = parse_vmid(owner, &volume.vmid);
    if (used == 0 || owner[used] != '-' || owner[used + 1] == '\0' ||
        (storage_format_of_name(STORAGE_IMAGES, file, &volume.format) &&
         (is_folder || strcmp(strrchr(file, '.'), ".qcow2") != 0)))
        return false;
    if (is_folder) {
        volume.format = STORAGE_SUBVOL;
        volume.content = STORAGE_ROOTDIR;
    }
    (void)atl_copy(volume.file, sizeof volume.file, file); /* fits: storage_file_name_ok */
    (void)atl_copy(volume.name, sizeof volume.name, file);
    *ret_volume = volume;
    return true;
}

#define SCRATCH_INFIX "-scratch.atoll."

bool storage_name_is_scratch(const char *file)
{
    const char *owner = strchr(file, '-');
    const char *rest = owner != NULL ? strchr(owner + 1, '-') : NULL;
    return rest != NULL && atl_text_begins(rest, SCRATCH_INFIX);
}

bool storage_volume_of_plain(const char *file, struct storage_volume *ret_volume)
{
    return !storage_name_is_scratch(file) && read_plain(file, ret_volume);
}

bool storage_volume_of_scratch(const char *storage, uint32_t vmid, bool is_folder, const char *tag,
                               struct storage_volume *ret_volume)
{
    char file[STORAGE_FILE_MAX];
    const int length =
        snprintf(file, sizeof file, "%s-%u" SCRATCH_INFIX "%s", is_folder ? "subvol" : "vm", vmid, tag);
    return length < (int)sizeof file && read_plain(file, ret_volume) &&
           atl_copy(ret_volume->storage, sizeof ret_volume->storage, storage);
}

/* Parses "vm-100-disk-0". For a linked clone, the name of the base volume precedes it. */
static bool parse_plain(const char *name, struct storage_volume *ret_volume)
{
    const char *slash = strchr(name, '/');
    struct storage_volume below;
    char first[STORAGE_FILE_MAX] = "";
    if (slash == NULL)
        return read_plain(name, ret_volume);
    if ((size_t)(slash - name) >= sizeof first)
        return false;
    memcpy(first, name, (size_t)(slash - name));
    if (!storage_volume_of_plain(first, &below) || !below.base ||
        !storage_volume_of_plain(slash + 1, ret_volume))
        return false;
    (void)atl_copy(ret_volume->name, sizeof ret_volume->name, name); /* two file names fit */
    (void)atl_copy(ret_volume->parent, sizeof ret_volume->parent, first);
    return true;
}

/* Parses "backup/vm/100/2026-01-31T11:00:00Z". */
static bool parse_snapshot(const char *name, struct storage_volume *ret_volume)
{
    static const char time_form[] = "0000-00-00T00:00:00Z";
    bool is_vm = atl_text_begins(name, "backup/vm/");
    struct storage_volume volume = {.content = STORAGE_BACKUP,
                                    .format = is_vm ? STORAGE_PBS_VM : STORAGE_PBS_CT};
    if (!is_vm && !atl_text_begins(name, "backup/ct/"))
        return false;
    size_t used = parse_vmid(name + 10, &volume.vmid);
    if (used == 0 || name[10 + used] != '/')
        return false;
    const char *time = name + 11 + used;
    for (size_t i = 0; i < sizeof time_form; i++)
        if (time_form[i] == '0' ? !is_digit(time[i]) : time[i] != time_form[i])
            return false;
    (void)atl_copy(volume.name, sizeof volume.name, name);
    (void)atl_copy(volume.file, sizeof volume.file, time);
    *ret_volume = volume;
    return true;
}

bool storage_volume_names_owner(const struct storage_volume *volume)
{
    const char *dash = strchr(volume->file, '-');
    uint32_t vmid = 0;
    const size_t used = dash != NULL ? parse_vmid(dash + 1, &vmid) : 0;
    return used > 0 && vmid == volume->vmid && dash[1 + used] == '-';
}

bool storage_volume_is_store_backup(const struct storage_volume *volume)
{
    return volume->format == STORAGE_PBS_VM || volume->format == STORAGE_PBS_CT;
}

const char *storage_backup_kind(const struct storage_volume *volume)
{
    return volume->format == STORAGE_VMA || volume->format == STORAGE_PBS_VM ? "qemu" : "lxc";
}

const char *storage_volume_format(const struct storage_volume *volume)
{
    struct atl_archive_name name;
    if (volume->content == STORAGE_BACKUP && atl_archive_name_parse(volume->file, &name))
        return name.format;
    return storage_format_to_text(volume->format);
}

static bool parse_name(const char *name, struct storage_volume *ret_volume)
{
    static const enum storage_content foldered[] = {STORAGE_ISO, STORAGE_VZTMPL, STORAGE_SNIPPETS,
                                                    STORAGE_IMPORT, STORAGE_BACKUP};
    if (parse_snapshot(name, ret_volume))
        return true;
    for (size_t i = 0; i < ATL_COUNT(foldered); i++) {
        const char *folder = storage_content_to_text(foldered[i]);
        size_t length = strlen(folder);
        if (strncmp(name, folder, length) == 0 && name[length] == '/')
            return storage_volume_of_file(foldered[i], 0, name + length + 1, ret_volume);
    }
    return parse_disk(name, ret_volume) || parse_plain(name, ret_volume) ||
           storage_volume_of_lun(name, ret_volume);
}

enum atl_code storage_volume_parse_name(const char *name, const char *field,
                                        struct storage_volume *ret_volume, struct atl_error *err)
{
    if (strnlen(name, STORAGE_NAME_MAX) >= STORAGE_NAME_MAX)
        return atl_fail(err, ATL_E_INVALID, field, "volume name is longer than %d bytes",
                        STORAGE_NAME_MAX - 1);
    if (!parse_name(name, ret_volume))
        return atl_fail(err, ATL_E_INVALID, field,
                        "'%s' is not a volume name such as 100/vm-100-disk-0.qcow2 or iso/FILE.iso", name);
    return ATL_OK;
}

enum atl_code storage_volume_parse(const char *text, const char *field, struct storage_volume *ret_volume,
                                   struct atl_error *err)
{
    const char *colon = strchr(text, ':');
    if (colon == NULL || !storage_id_ok(text, (size_t)(colon - text)))
        return atl_fail(err, ATL_E_INVALID, field,
                        ATL_CODED("volume-id-form", "unable to parse volume ID '%s', expected STORAGE:NAME"),
                        text);
    struct storage_volume volume;
    ATL_TRY(storage_volume_parse_name(colon + 1, field, &volume, err));
    memcpy(volume.storage, text, (size_t)(colon - text));
    volume.storage[colon - text] = '\0';
    *ret_volume = volume;
    return ATL_OK;
}

const char *storage_volume_to_text(const struct storage_volume *volume, struct atl_arena *arena)
{
    return atl_arena_format(arena, "%s:%s", volume->storage, volume->name);
}

enum atl_code storage_volume_as_base(const struct storage_volume *volume, struct storage_volume *ret_base,
                                     struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *rest = strchr(volume->file, '-');
    if (volume->parent[0] != '\0')
        return atl_fail(err, ATL_E_INVALID, NULL,
                        ATL_CODED("linked-clone",
                                  "'%s' is a linked clone; move the disk first, which makes it independent"),
                        volume->name);
    const char *folder = volume->is_plain ? "" : atl_arena_format(&arena, "%u/", volume->vmid);
    const char *volid =
        atl_arena_format(&arena, "%s:%s%s%s%s", volume->storage, folder,
                         volume->is_plain && volume->format == STORAGE_SUBVOL ? "basevol" : "base",
                         rest != NULL ? "" : "-", rest ?: volume->file);
    return storage_volume_parse(volid, NULL, ret_base, err);
}

enum atl_code storage_volume_link(const struct storage_volume *base, const struct storage_volume *clone,
                                  struct storage_volume *ret_volume, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *volid = atl_arena_format(&arena, "%s:%s/%s", clone->storage, base->name, clone->name);
    return storage_volume_parse(volid, NULL, ret_volume, err);
}

struct storage_volume storage_volume_with_base(const struct storage_volume *volume, const char *backing)
{
    const char *name = atl_text_after(backing, "../");
    struct storage_volume base;
    struct storage_volume linked;
    if (name == NULL || storage_volume_parse_name(name, NULL, &base, NULL) != ATL_OK || !base.base ||
        storage_volume_link(&base, volume, &linked, NULL) != ATL_OK)
        return *volume;
    return linked;
}

const char *storage_volume_image_format(const struct storage_volume *volume)
{
    const bool is_plain_file = volume->content == STORAGE_ISO || volume->content == STORAGE_VZTMPL ||
                               volume->content == STORAGE_SNIPPETS ||
                               (volume->content == STORAGE_BACKUP && !storage_volume_is_store_backup(volume));
    return is_plain_file ? "raw" : storage_volume_format(volume);
}

enum atl_code storage_upload_name(enum storage_content content, const char *filename,
                                  struct storage_volume *ret_volume, struct atl_error *err)
{
    size_t length = strnlen(filename, STORAGE_FILE_MAX);
    if (length == 0 || length >= STORAGE_FILE_MAX)
        return atl_fail(err, ATL_E_INVALID, "filename",
                        ATL_CODED("file-name-length", "file name must have 1 to %d bytes"),
                        STORAGE_FILE_MAX - 1);
    if (strpbrk(filename, "/\\") != NULL)
        return atl_fail(err, ATL_E_INVALID, "filename",
                        ATL_CODED("file-name-folder", "file name '%s' must not name a folder"), filename);
    char clean[STORAGE_FILE_MAX] = "";
    memset(clean, '_', length);
    for (size_t i = 0, kept = 0; i < length; i += kept ?: 1) {
        const char c = filename[i];
        kept = is_letter(c) || is_digit(c) || c == '-' || c == '.'
                   ? 1
                   : atl_letter_size(filename + i, length - i);
        memcpy(clean + i, filename + i, kept);
    }
    if (!file_ok(clean, length))
        return atl_fail(err, ATL_E_INVALID, "filename",
                        ATL_CODED("file-name-start", "file name '%s' must not begin with '.' or '-'"),
                        filename);
    if (!storage_volume_of_file(content, 0, clean, ret_volume))
        return atl_fail(
            err, ATL_E_INVALID, "filename",
            ATL_CODED("file-extension", "wrong file extension: '%s' is not valid for content type '%s'"),
            filename, storage_content_to_text(content));
    return ATL_OK;
}
