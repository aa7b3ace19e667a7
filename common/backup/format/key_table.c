/* SipHash, and a hash table with open addressing. */
#include "backup/format/key_table.h"

#include <openssl/sha.h>
#include <stdlib.h>

#include "backup/format/pxar_records.h"

struct atl_key_slot {
    struct atl_key key;
    uint64_t value;
};

static uint64_t rotate(uint64_t value, unsigned int bits)
{
    return value << bits | value >> (64 - bits);
}

static void mix(uint64_t v[4], uint64_t word, int rounds)
{
    v[3] ^= word;
    for (int i = 0; i < rounds; i++) {
        v[0] += v[1];
        v[2] += v[3];
        v[1] = rotate(v[1], 13) ^ v[0];
        v[3] = rotate(v[3], 16) ^ v[2];
        v[0] = rotate(v[0], 32) + v[3];
        v[2] += v[1];
        v[1] = rotate(v[1], 17) ^ v[2];
        v[3] = rotate(v[3], 21) ^ v[0];
        v[2] = rotate(v[2], 32);
    }
    v[0] ^= word;
}

uint64_t atl_siphash(uint64_t key0, uint64_t key1, const void *bytes, size_t size)
{
    uint64_t v[4] = {key0 ^ 0x736f6d6570736575, key1 ^ 0x646f72616e646f6d, key0 ^ 0x6c7967656e657261,
                     key1 ^ 0x7465646279746573};
    const uint8_t *at = bytes;
    size_t rest = size;
    for (; rest >= 8; rest -= 8, at += 8)
        mix(v, pxar_get(at, 8), 2);
    mix(v, pxar_get(at, rest) | (uint64_t)(size & 0xff) << 56, 2);
    v[2] ^= 0xff;
    mix(v, 0, 4);
    return v[0] ^ v[1] ^ v[2] ^ v[3];
}

struct atl_key atl_key_of(const void *bytes, size_t size)
{
    uint8_t digest[SHA256_DIGEST_LENGTH];
    (void)SHA256(bytes, size, digest); /* returns its last argument */
    return (struct atl_key){.high = pxar_get(digest, 8), .low = pxar_get(digest + 8, 8)};
}

bool atl_key_is_set(struct atl_key key)
{
    return key.high != 0 || key.low != 0;
}

void atl_key_table_done(struct atl_key_table *table)
{
    free(table->slots);
    *table = (struct atl_key_table){0};
}

/* Returns the slot of the key, or the free slot for it. */
static struct atl_key_slot *find_slot(const struct atl_key_table *table, struct atl_key key)
{
    for (size_t i = key.low;; i++) {
        struct atl_key_slot *slot = &table->slots[i & (table->capacity - 1)];
        if (!atl_key_is_set(slot->key) || (slot->key.high == key.high && slot->key.low == key.low))
            return slot;
    }
}

static void grow_table(struct atl_key_table *table)
{
    ATL_KEY_TABLE_AT_EXIT struct atl_key_table old = *table;
    table->capacity = old.capacity > 0 ? old.capacity * 2 : 64;
    table->slots = atl_alloc0(table->capacity * sizeof *table->slots);
    for (size_t i = 0; i < old.capacity; i++)
        if (atl_key_is_set(old.slots[i].key))
            *find_slot(table, old.slots[i].key) = old.slots[i];
}

void atl_key_table_put(struct atl_key_table *table, struct atl_key key, uint64_t value)
{
    if (!atl_key_is_set(key))
        return;
    if (table->count >= table->capacity / 4 * 3)
        grow_table(table);
    struct atl_key_slot *slot = find_slot(table, key);
    table->count += atl_key_is_set(slot->key) ? 0 : 1;
    *slot = (struct atl_key_slot){.key = key, .value = value};
}

bool atl_key_table_get(const struct atl_key_table *table, struct atl_key key, uint64_t *ret_value)
{
    const struct atl_key_slot *slot = table->capacity > 0 ? find_slot(table, key) : NULL;
    if (slot == NULL || !atl_key_is_set(slot->key))
        return false;
    if (ret_value != NULL)
        *ret_value = slot->value;
    return true;
}

void atl_key_record_encode(struct atl_key key, uint64_t value, uint8_t ret_record[ATL_KEY_RECORD_SIZE])
{
    pxar_set(ret_record, key.high, 8);
    pxar_set(ret_record + 8, key.low, 8);
    pxar_set(ret_record + 16, value, 8);
}

void atl_key_table_put_record(struct atl_key_table *table, const uint8_t record[ATL_KEY_RECORD_SIZE])
{
    const struct atl_key key = {.high = pxar_get(record, 8), .low = pxar_get(record + 8, 8)};
    atl_key_table_put(table, key, pxar_get(record + 16, 8));
}
