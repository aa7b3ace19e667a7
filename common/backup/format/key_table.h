/* SipHash, and a growing table from 128-bit hashes to numbers. Pure. */
#ifndef ATL_BACKUP_FORMAT_KEY_TABLE_H
#define ATL_BACKUP_FORMAT_KEY_TABLE_H

#include "pure/base/base.h"

/* SipHash-2-4. */
uint64_t atl_siphash(uint64_t key0, uint64_t key1, const void *bytes, size_t size);

/* The first 128 bits of a SHA-256. All zero means "none". */
struct atl_key {
    uint64_t high;
    uint64_t low;
};
struct atl_key atl_key_of(const void *bytes, size_t size);
bool atl_key_is_set(struct atl_key key);

/* All zero is an empty table. */
struct atl_key_table {
    struct atl_key_slot *slots;
    size_t capacity;
    size_t count;
};
#define ATL_KEY_TABLE_AT_EXIT ATL_CLEANUP(atl_key_table_done)
void atl_key_table_done(struct atl_key_table *table);
/* Adds a key or replaces its value. Ignores the key "none". */
void atl_key_table_put(struct atl_key_table *table, struct atl_key key, uint64_t value);
/* ret_value may be NULL. */
bool atl_key_table_get(const struct atl_key_table *table, struct atl_key key, uint64_t *ret_value);

/* The stored form of a table is a list of records: high, low and value, each little-endian. */
constexpr int ATL_KEY_RECORD_SIZE = 24;
void atl_key_record_encode(struct atl_key key, uint64_t value, uint8_t ret_record[ATL_KEY_RECORD_SIZE]);
void atl_key_table_put_record(struct atl_key_table *table, const uint8_t record[ATL_KEY_RECORD_SIZE]);

#endif
