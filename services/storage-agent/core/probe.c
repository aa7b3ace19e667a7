/* Signatures of disk images, compressed files and archives; see probe.h. */
#include "core/probe.h"

#include <string.h>

#include "core/image.h"
#include "pure/base/text.h"

struct signature {
    const char *name; /* the text of an enum storage_format, unless advice is set */
    size_t offset;
    const char *bytes;
    size_t size;
    const char *advice; /* for formats that cannot be imported */
};

#define AT(offset, bytes) offset, bytes, sizeof(bytes) - 1

static const char extract[] = "extract the disk image from it first";
static const char convert[] = "convert it to qcow2 with qemu-img first";
static const char download[] = "check that the download succeeded";

static const struct signature signatures[] = {
    {"qcow2", AT(0, "QFI\xfb"), NULL},
    {"vmdk", AT(0, "KDMV"), NULL},
    {"vdi", AT(64, "\x7f\x10\xda\xbe"), NULL},
    {"vhd", AT(0, "conectix"), NULL},
    {"vhdx", AT(0, "vhdxfile"), NULL},
    {"gzip", AT(0, "\x1f\x8b\x08"), NULL},
    {"xz", AT(0, "\3757zXZ\0"), NULL},
    {"zstd", AT(0, "\x28\xb5\x2f\xfd"), NULL},
    {"zstd", AT(0, "\x50\x2a\x4d\x18"), NULL}, /* pzstd begins with a skippable frame */
    {"bzip2", AT(4, "1AY&SY"), NULL},
    {"VMDK descriptor", AT(0, "# Disk DescriptorFile"), "import its -flat.vmdk file, or convert it to qcow2"},
    {"VMDK snapshot", AT(0, "COWD"), convert},
    {"VMDK snapshot", AT(0, "\xbe\xba\xfe\xca\0\0\0\0"), convert},
    {"QED", AT(0, "QED\0"), convert},
    {"Parallels", AT(0, "WithoutFreeSpace"), convert},
    {"Parallels", AT(0, "WithouFreSpacExt"), convert},
    {"Bochs", AT(0, "Bochs Virtual HD Image"), convert},
    {"tar", AT(257, "ustar"), extract},
    {"zip", AT(0, "PK\3\4"), extract},
    {"7z", AT(0, "7z\xbc\xaf\x27\x1c"), extract},
    {"RAR", AT(0, "Rar!\x1a\x07"), extract},
    {"lz4", AT(0, "\x04\x22\x4d\x18"), extract},
    {"lzop", AT(0, "\x89LZO\0"), extract},
    {"lzip", AT(0, "LZIP\1"), extract},
    {"VMA", AT(0, "VMA\0"), extract},
    {"XML", AT(0, "<?xml "), download},
    {"HTML", AT(0, "<!DOCTYPE "), download},
    {"HTML", AT(0, "<!doctype "), download},
    {"HTML", AT(0, "<html"), download},
};

static const struct signature *find_signature(const uint8_t head[STORAGE_SECTOR])
{
    for (size_t i = 0; i < ATL_COUNT(signatures); i++) {
        if (memcmp(head + signatures[i].offset, signatures[i].bytes, signatures[i].size) == 0)
            return &signatures[i];
    }
    return NULL;
}

const char *storage_probe_head(const uint8_t head[STORAGE_SECTOR])
{
    const struct signature *signature = find_signature(head);
    return signature != NULL ? signature->name : NULL;
}

bool storage_probe_is_tar(const uint8_t head[STORAGE_SECTOR])
{
    constexpr int SUM_AT = 148;
    constexpr int SUM_END = 156;
    int stated = 0;
    int sum = 0;
    int signed_sum = 0; /* some old programs write this one */
    size_t at = SUM_AT;
    while (at < SUM_END && head[at] == ' ')
        at++;
    for (; at < SUM_END && head[at] >= '0' && head[at] <= '7'; at++)
        stated = stated * 8 + (head[at] - '0');
    for (size_t i = 0; i < STORAGE_SECTOR; i++) {
        const int byte = i >= SUM_AT && i < SUM_END ? ' ' : head[i];
        sum += byte;
        signed_sum += byte < 128 ? byte : byte - 256;
    }
    return stated != 0 && (stated == sum || stated == signed_sum);
}

bool storage_format_is_compressed(enum storage_format format)
{
    return format == STORAGE_GZIP || format == STORAGE_XZ || format == STORAGE_ZSTD ||
           format == STORAGE_BZIP2;
}

/* A fixed VHD is the disk followed by a footer that states its size. */
static bool is_fixed_vhd(const struct storage_ends *ends)
{
    struct storage_image image = {0};
    return storage_image_read(STORAGE_VHD, ends->tail, STORAGE_SECTOR, &image, NULL) == ATL_OK &&
           !image.has_external_files && image.size_bytes + STORAGE_SECTOR == ends->length;
}

static enum atl_code check_raw(const struct storage_ends *ends, const char *name, struct atl_error *err)
{
    enum storage_format named = STORAGE_RAW;
    if (storage_format_of_name(STORAGE_ISO, name, &named) || strstr(name, "-flat.vmdk") != NULL)
        return ATL_OK;
    bool has_ending = storage_format_of_name(STORAGE_IMPORT, name, &named);
    if (has_ending && named != STORAGE_RAW)
        return atl_fail(err, ATL_E_INVALID, NULL,
                        ATL_CODED("content-mismatch", "the file name indicates %s, but the content does not "
                                                      "match; if it is a raw disk, name it .raw"),
                        storage_format_to_text(named));
    if (!has_ending && memcmp(ends->head + STORAGE_SECTOR - 2, "\x55\xaa", 2) != 0)
        return atl_fail(
            err, ATL_E_INVALID, NULL,
            ATL_CODED("unknown-format", "the format is unknown; if it is a raw disk, name it .raw"));
    return ATL_OK;
}

enum atl_code storage_probe(const struct storage_ends *ends, const char *name,
                            enum storage_format *ret_format, struct atl_error *err)
{
    const struct signature *signature = find_signature(ends->head);
    if (signature != NULL && signature->advice != NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "the format is %s, which cannot be imported; %s",
                        signature->name, signature->advice);
    if (signature != NULL) {
        bool known = storage_format_from_text(signature->name, ret_format);
        atl_assert(known);
        return ATL_OK;
    }
    bool vhd = is_fixed_vhd(ends);
    if (!vhd)
        ATL_TRY(check_raw(ends, name, err));
    *ret_format = vhd ? STORAGE_VHD : STORAGE_RAW;
    return ATL_OK;
}

bool storage_path_is_guest_disk(const char *path, enum storage_format *ret_format)
{
    struct storage_volume volume;
    const char *file = strrchr(path, '/');
    const char *folder = file;
    if (file == NULL || (!atl_text_begins(file, "/vm-") && !atl_text_begins(file, "/base-")))
        return false;
    while (folder > path && folder[-1] != '/')
        folder--;
    if (storage_volume_parse_name(folder, NULL, &volume, NULL) != ATL_OK || volume.content != STORAGE_IMAGES)
        return false;
    *ret_format = volume.format;
    return true;
}
