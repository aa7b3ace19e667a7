/*
 * Reads any bytes as a VMA archive. The input is a list of patches for a small valid archive. Its checksums
 * are repaired afterwards, unless the first byte is odd.
 */
#include <openssl/evp.h>
#include <string.h>
#include <sys/mman.h>

#include "backup/vma_image.h"
#include "io/fs.h"

static size_t build_archive(struct atl_buf *out)
{
    static struct atl_vma_header header = {
        .files = {{"qemu-server.conf", (const uint8_t *)"memory: 64\n", 11}},
        .devices = {{0}, {"drive-scsi0", 70000}, {"drive-ide0", 512}}};
    static uint8_t cluster[ATL_VMA_CLUSTER] = {1, [9000] = 2};
    static uint8_t bytes[ATL_VMA_EXTENT_MAX];
    struct atl_vma_extent extent = {0};
    enum atl_code code = atl_vma_header_write(&header, out, NULL);
    atl_assert(code == ATL_OK);
    size_t header_size = out->length;
    atl_vma_extent_add(&extent, bytes + ATL_VMA_EXTENT_HEAD, 1, 1, cluster);
    atl_vma_extent_add(&extent, bytes + ATL_VMA_EXTENT_HEAD, 2, 0, cluster);
    atl_vma_extent_add(&extent, bytes + ATL_VMA_EXTENT_HEAD, 1, 0, NULL);
    atl_vma_extent_write(&header, &extent, bytes);
    atl_buf_add(out, bytes, ATL_VMA_EXTENT_HEAD + extent.data_size);
    return header_size;
}

static void repair_sum(uint8_t *bytes, size_t size, size_t sum_offset)
{
    memset(bytes + sum_offset, 0, 16);
    (void)EVP_Digest(bytes, size, bytes + sum_offset, NULL, EVP_md5(), NULL);
}

static void read_ends(const struct atl_vma_image *image)
{
    static uint8_t bytes[70000];
    for (unsigned int i = 1; i < ATL_VMA_SLOTS; i++) {
        uint64_t end = atl_vma_image_header(image)->devices[i].size_bytes;
        size_t size = end < sizeof bytes ? (size_t)end : sizeof bytes;
        enum atl_code code = size > 0 ? atl_vma_image_read(image, i, end - size, bytes, size, NULL) : ATL_OK;
        atl_assert(code == ATL_OK);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    ATL_BUF_AT_EXIT struct atl_buf archive = {0};
    size_t header_size = build_archive(&archive);
    uint8_t *bytes = (uint8_t *)archive.data;
    if (size < 2)
        return 0;
    for (size_t i = 2; i + 3 <= size; i += 3)
        bytes[((size_t)data[i] << 8 | data[i + 1]) % (header_size + ATL_VMA_EXTENT_HEAD)] = data[i + 2];
    if (data[0] % 2 == 0) {
        repair_sum(bytes, header_size, 32);
        repair_sum(bytes + header_size, ATL_VMA_EXTENT_HEAD, 24);
    }
    ATL_CLOSE_AT_EXIT int fd = memfd_create("archive", MFD_CLOEXEC);
    struct atl_vma_image *image = NULL;
    if (fd >= 0 && atl_write_all(fd, bytes, archive.length - (size_t)data[1] * 100) &&
        atl_vma_image_open(fd, &image, NULL) == ATL_OK)
        read_ends(image);
    atl_vma_image_free(image);
    return 0;
}
