/* Fuzzes the NBD servers of live restores and single files. The input has options, and then requests. */
#include <string.h>

#include "backup/format/nbd.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_request(const uint8_t *request, uint64_t disk_bytes)
{
    struct atl_nbd_read read;
    uint8_t reply[ATL_NBD_REPLY];
    if (atl_nbd_write_decode(request, disk_bytes, &read, &(bool){false}))
        atl_assert(read.size > 0 && read.offset < disk_bytes && read.size <= disk_bytes - read.offset);
    if (atl_nbd_status_decode(request, disk_bytes, &read))
        atl_assert(read.size > 0 && read.offset < disk_bytes && read.disk_size <= disk_bytes - read.offset);
    if (!atl_nbd_read_decode(request, disk_bytes, &read))
        return;
    atl_assert(read.size <= ATL_NBD_READ_MAX && read.disk_size <= read.size);
    atl_assert(read.offset < disk_bytes && read.disk_size <= disk_bytes - read.offset);
    atl_nbd_reply_encode(&read, 0, reply);
    atl_assert(memcmp(reply + 8, request + 8, 8) == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const uint64_t disks[] = {0, 1, 70000, UINT64_C(1) << 40, UINT64_MAX};
    static const char name[] = "drive-scsi0";
    struct atl_nbd_option option;
    while (size >= ATL_NBD_OPTION_HEAD && atl_nbd_option_decode(data, &option) &&
           option.size <= size - ATL_NBD_OPTION_HEAD) {
        atl_assert(option.size <= ATL_NBD_OPTION_MAX);
        data += ATL_NBD_OPTION_HEAD;
        if (atl_nbd_option_names(data, option.size, name))
            atl_assert(memmem(data, option.size, name, strlen(name)) != NULL);
        if (atl_nbd_option_wants_allocation(data, option.size))
            atl_assert(memmem(data, option.size, ATL_NBD_ALLOCATION, strlen(ATL_NBD_ALLOCATION)) != NULL);
        data += option.size;
        size -= ATL_NBD_OPTION_HEAD + option.size;
    }
    for (; size >= ATL_NBD_REQUEST; data += ATL_NBD_REQUEST, size -= ATL_NBD_REQUEST)
        for (size_t i = 0; i < ATL_COUNT(disks); i++)
            check_request(data, disks[i]);
    return 0;
}
