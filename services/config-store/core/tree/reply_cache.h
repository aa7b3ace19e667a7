/*
 * Bounded cache of the requests completed in the last ten minutes, so that a retry gets the original answer.
 * The caller supplies the time.
 */
#ifndef CONFIG_CORE_TREE_REPLY_CACHE_H
#define CONFIG_CORE_TREE_REPLY_CACHE_H

#include "pure/base/base.h"

constexpr int CONFIG_REPLY_CACHE_ID_SIZE = 16;
constexpr int CONFIG_REPLY_CACHE_MAX = 262144;
constexpr int CONFIG_REPLY_CACHE_LIFE = 600; /* seconds */
constexpr int CONFIG_REPLY_CACHE_SLACK = 60;

struct config_reply_cache_entry {
    struct config_reply_cache_entry *next_same; /* next in the same bucket */
    struct config_reply_cache_entry *newer;
    uint8_t id[CONFIG_REPLY_CACHE_ID_SIZE];
    uint64_t number; /* revision that the request created */
    int64_t at;      /* wall clock, seconds */
};

struct config_reply_cache {
    struct config_reply_cache_entry **buckets;
    struct config_reply_cache_entry *oldest;
    struct config_reply_cache_entry *newest;
    size_t count;
};

void config_reply_cache_init(struct config_reply_cache *cache);
void config_reply_cache_free(struct config_reply_cache *cache);
/* Records a request. Evicts the oldest entry if the cache is full. */
void config_reply_cache_add(struct config_reply_cache *cache, const uint8_t id[CONFIG_REPLY_CACHE_ID_SIZE],
                            uint64_t number, int64_t at);
/* Returns NULL for an unknown id. */
const struct config_reply_cache_entry *config_reply_cache_find(const struct config_reply_cache *cache,
                                                               const uint8_t id[CONFIG_REPLY_CACHE_ID_SIZE]);
/* Evicts entries older than ten minutes, at most once a minute. Returns the newest evicted revision, or 0. */
uint64_t config_reply_cache_forget(struct config_reply_cache *cache, int64_t now);

#endif
