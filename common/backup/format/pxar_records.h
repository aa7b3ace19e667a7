/* The record types of pxar and its little-endian numbers. Internal to the library. */
#ifndef ATL_BACKUP_FORMAT_PXAR_RECORDS_H
#define ATL_BACKUP_FORMAT_PXAR_RECORDS_H

#include "backup/format/key_table.h"

#define PXAR_ENTRY             UINT64_C(0xd5956474e588acef)
#define PXAR_FILENAME          UINT64_C(0x16701121063917b3)
#define PXAR_SYMLINK           UINT64_C(0x27f971e7dbf5dc5f)
#define PXAR_DEVICE            UINT64_C(0x9fc9e906586d5ce9)
#define PXAR_XATTR             UINT64_C(0x0dab0229b57dcd03)
#define PXAR_FCAPS             UINT64_C(0x2da9dd9db5f7fb67)
#define PXAR_ACL_USER          UINT64_C(0x2ce8540a457d55b8)
#define PXAR_ACL_GROUP         UINT64_C(0x136e3eceb04c03ab)
#define PXAR_ACL_GROUP_OBJ     UINT64_C(0x10868031e9582876)
#define PXAR_ACL_DEFAULT       UINT64_C(0xbbbb13415a6896f5)
#define PXAR_ACL_DEFAULT_USER  UINT64_C(0xc89357b40532cd1f)
#define PXAR_ACL_DEFAULT_GROUP UINT64_C(0xf90a8a5816038ffe)
#define PXAR_QUOTA_PROJID      UINT64_C(0xe07540e82f7d1cbb)
#define PXAR_HARDLINK          UINT64_C(0x51269c8422bd7275)
#define PXAR_PAYLOAD           UINT64_C(0x28147a1b0b7c1a25)
#define PXAR_GOODBYE           UINT64_C(0x2fec4fa642d5731d)
#define PXAR_GOODBYE_TAIL      UINT64_C(0xef5eed5b753e1555)
#define PXAR_FORMAT_VERSION    UINT64_C(0x730f6c75df16a40d)
#define PXAR_PRELUDE           UINT64_C(0xe309d79d9f7b771b)
#define PXAR_PAYLOAD_REF       UINT64_C(0x419d3d6bc4ba977e)
#define PXAR_PAYLOAD_START     UINT64_C(0x834c68c2194a4ed2)
#define PXAR_PAYLOAD_TAIL      UINT64_C(0x6c72b78b984c81b5)
#define PXAR_STAMP             UINT64_C(0x41746f6c6c537431) /* only between Atoll's programs */

#define PXAR_CAPABILITY_XATTR  "security.capability"

constexpr int PXAR_ENTRY_SIZE = 40;
constexpr int PXAR_ITEM_SIZE = 24;
constexpr int PXAR_KIND_SHIFT = 12;

/* An item of the table at the end of a folder. */
struct pxar_item {
    uint64_t hash;
    uint64_t start; /* the child's first record */
    uint64_t size;
};

static inline uint64_t pxar_get(const uint8_t *bytes, size_t size)
{
    uint64_t value = 0;
    for (size_t i = 0; i < size; i++)
        value |= (uint64_t)bytes[i] << (8 * i);
    return value;
}

static inline void pxar_set(uint8_t *bytes, uint64_t value, size_t size)
{
    for (size_t i = 0; i < size; i++)
        bytes[i] = (uint8_t)(value >> (8 * i));
}

static inline uint64_t pxar_hash_name(const char *name, size_t length)
{
    return atl_siphash(0x83ac3f1cfbb450db, 0xaa4f1b6879369fbd, name, length);
}

#endif
