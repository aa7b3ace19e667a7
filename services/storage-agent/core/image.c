/* Parses disk image headers; see image.h. */
#include "core/image.h"

#include <string.h>

#include "core/plan.h"
#include "pure/base/big_endian.h"

static uint32_t be32(const uint8_t *at)
{
    return (uint32_t)atl_big_endian_get(at, 4);
}

static uint64_t be64(const uint8_t *at)
{
    return atl_big_endian_get(at, 8);
}

static uint64_t le64(const uint8_t *at)
{
    uint64_t value = 0;
    for (int i = 7; i >= 0; i--)
        value = value << 8 | at[i];
    return value;
}

static enum atl_code check_size(uint64_t size_bytes, struct atl_error *err)
{
    if (size_bytes == 0 || size_bytes > STORAGE_SIZE_MAX)
        return atl_fail(err, ATL_E_INVALID, NULL, "the image header has an invalid size (%" PRIu64 " bytes)",
                        size_bytes);
    return ATL_OK;
}

constexpr int QCOW2_HEAD = 72;
constexpr int QCOW2_V3_HEAD = 104;
constexpr int QCOW2_DATA_FILE = 1 << 2;

static enum atl_code read_qcow2(const uint8_t *head, size_t size, struct storage_image *ret_image,
                                struct atl_error *err)
{
    if (size < QCOW2_HEAD || memcmp(head, "QFI\xfb", 4) != 0)
        return atl_fail(err, ATL_E_INVALID, NULL, "the file is not a qcow2 image");
    uint32_t version = be32(head + 4);
    if (version != 2 && version != 3)
        return atl_fail(err, ATL_E_INVALID, NULL,
                        "the qcow2 image has version %u, only 2 and 3 are supported", version);
    if (be32(head + 32) != 0)
        return atl_fail(err, ATL_E_INVALID, NULL, "the qcow2 image is encrypted");
    if (version == 3 && size < QCOW2_V3_HEAD)
        return atl_fail(err, ATL_E_INVALID, NULL, "the qcow2 image is truncated");
    struct storage_image image = {.size_bytes = be64(head + 24), .has_external_files = be64(head + 8) != 0};
    if (version == 3 && (be64(head + 72) & QCOW2_DATA_FILE) != 0)
        image.has_external_files = true;
    else if (be64(head + 8) != 0 && be64(head + 8) < size && be32(head + 16) < sizeof image.backing &&
             be32(head + 16) <= size - be64(head + 8))
        memcpy(image.backing, head + be64(head + 8), be32(head + 16));
    ATL_TRY(check_size(image.size_bytes, err));
    *ret_image = image;
    return ATL_OK;
}

constexpr int VMDK_PARENT_END = 21 * 512;

static bool contains_text(const uint8_t *bytes, size_t size, const char *word)
{
    return memmem(bytes, size, word, strlen(word)) != NULL;
}

/* Accepts only single-file variants, because a text descriptor always refers to other files. */
static enum atl_code read_vmdk(const uint8_t *head, size_t size, struct storage_image *ret_image,
                               struct atl_error *err)
{
    if (size < 512 || memcmp(head, "KDMV", 4) != 0)
        return atl_fail(err, ATL_E_INVALID, NULL, "the file is not a single-file VMDK image");
    uint64_t sectors = le64(head + 12);
    if (sectors > STORAGE_SIZE_MAX / 512)
        return atl_fail(err, ATL_E_INVALID, NULL, "the VMDK image is too large");
    uint64_t descriptor_at = le64(head + 28);
    uint64_t descriptor_sectors = le64(head + 36);
    if (descriptor_at > 64 || descriptor_sectors > 64 || (descriptor_at + descriptor_sectors) * 512 > size)
        return atl_fail(err, ATL_E_INVALID, NULL,
                        "the VMDK image has its descriptor at an unsupported offset");
    const uint8_t *descriptor = head + descriptor_at * 512;
    size_t length = descriptor_sectors * 512;
    struct storage_image image = {.size_bytes = sectors * 512};
    /* QEMU looks for a parent in sectors 1 to 20, wherever the header puts the descriptor. */
    size_t searched = size < VMDK_PARENT_END ? size : VMDK_PARENT_END;
    bool is_whole = contains_text(descriptor, length, "monolithicSparse") ||
                    contains_text(descriptor, length, "streamOptimized");
    image.has_external_files = !is_whole || contains_text(descriptor, length, "parentFileNameHint") ||
                               contains_text(head, searched, "parentFileNameHint");
    ATL_TRY(check_size(image.size_bytes, err));
    *ret_image = image;
    return ATL_OK;
}

static enum atl_code read_vdi(const uint8_t *head, size_t size, struct storage_image *ret_image,
                              struct atl_error *err)
{
    constexpr int DYNAMIC = 1;
    constexpr int FIXED = 2;
    if (size < 512 || memcmp(head + 64, "\x7f\x10\xda\xbe", 4) != 0)
        return atl_fail(err, ATL_E_INVALID, NULL, "the file is not a VDI image");
    uint32_t type = (uint32_t)le64(head + 76);
    struct storage_image image = {.size_bytes = le64(head + 368),
                                  .has_external_files = type != DYNAMIC && type != FIXED};
    ATL_TRY(check_size(image.size_bytes, err));
    *ret_image = image;
    return ATL_OK;
}

/* QEMU reads a differencing VHD without its parent and reports no error. */
static enum atl_code read_vhd(const uint8_t *head, size_t size, struct storage_image *ret_image,
                              struct atl_error *err)
{
    constexpr int FIXED = 2;
    constexpr int DYNAMIC = 3;
    if (size < 512 || memcmp(head, "conectix", 8) != 0)
        return atl_fail(err, ATL_E_INVALID, NULL, "the file is not a VHD image");
    uint32_t type = be32(head + 60);
    struct storage_image image = {.size_bytes = be64(head + 48),
                                  .has_external_files = type != FIXED && type != DYNAMIC};
    ATL_TRY(check_size(image.size_bytes, err));
    *ret_image = image;
    return ATL_OK;
}

enum atl_code storage_image_read(enum storage_format format, const void *head, size_t size,
                                 struct storage_image *ret_image, struct atl_error *err)
{
    atl_assert(head != NULL || size == 0);
    switch (format) {
    case STORAGE_RAW:
    case STORAGE_ISO_IMAGE:
    case STORAGE_VHDX: /* QEMU refuses one that has a parent */
        *ret_image = (struct storage_image){0};
        return ATL_OK;
    case STORAGE_QCOW2:
        return read_qcow2(head, size, ret_image, err);
    case STORAGE_VMDK:
        return read_vmdk(head, size, ret_image, err);
    case STORAGE_VDI:
        return read_vdi(head, size, ret_image, err);
    case STORAGE_VHD:
        return read_vhd(head, size, ret_image, err);
    default:
        return atl_fail(err, ATL_E_INVALID, NULL, "'%s' is not a disk image format",
                        storage_format_to_text(format));
    }
}

bool storage_image_is_plain_ext4(const uint8_t head[STORAGE_EXT4_HEAD])
{
    constexpr int MAGIC_AT = 1024 + 0x38;
    constexpr int STATE_AT = 1024 + 0x3a;
    constexpr int INCOMPATIBLE_AT = 1024 + 0x60;
    constexpr int STATE_CLEAN = 1;
    constexpr int NEEDS_RECOVERY = 0x04;
    constexpr int ENCRYPTED_OR_CASELESS = 0x03;
    return head[MAGIC_AT] == 0x53 && head[MAGIC_AT + 1] == 0xef && head[STATE_AT] == STATE_CLEAN &&
           (head[INCOMPATIBLE_AT] & NEEDS_RECOVERY) == 0 &&
           (head[INCOMPATIBLE_AT + 2] & ENCRYPTED_OR_CASELESS) == 0;
}
