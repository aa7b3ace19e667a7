/* Cache of completed requests. */
#include "core/tree/reply_cache.h"

#include <stdlib.h>
#include <string.h>

constexpr int BUCKETS = 16384;

void config_reply_cache_init(struct config_reply_cache *cache)
{
    *cache = (struct config_reply_cache){.buckets = atl_alloc0(BUCKETS * sizeof cache->buckets[0])};
}

/* Ids are random, so their first bytes serve as the hash. */
static struct config_reply_cache_entry **find_bucket(const struct config_reply_cache *cache,
                                                     const uint8_t *id)
{
    uint32_t hash;
    memcpy(&hash, id, sizeof hash);
    return &cache->buckets[hash % BUCKETS];
}

static void evict_oldest(struct config_reply_cache *cache)
{
    struct config_reply_cache_entry *entry = cache->oldest;
    struct config_reply_cache_entry **link = find_bucket(cache, entry->id);
    while (*link != entry)
        link = &(*link)->next_same;
    *link = entry->next_same;
    cache->oldest = entry->newer;
    if (cache->oldest == NULL)
        cache->newest = NULL;
    cache->count--;
    free(entry);
}

void config_reply_cache_free(struct config_reply_cache *cache)
{
    while (cache->oldest != NULL)
        evict_oldest(cache);
    free(cache->buckets);
    *cache = (struct config_reply_cache){0};
}

void config_reply_cache_add(struct config_reply_cache *cache, const uint8_t id[CONFIG_REPLY_CACHE_ID_SIZE],
                            uint64_t number, int64_t at)
{
    if (cache->count == CONFIG_REPLY_CACHE_MAX)
        evict_oldest(cache);
    struct config_reply_cache_entry *entry = atl_new0(struct config_reply_cache_entry);
    memcpy(entry->id, id, CONFIG_REPLY_CACHE_ID_SIZE);
    entry->number = number;
    entry->at = at;
    struct config_reply_cache_entry **first = find_bucket(cache, id);
    entry->next_same = *first;
    *first = entry;
    if (cache->newest != NULL)
        cache->newest->newer = entry;
    else
        cache->oldest = entry;
    cache->newest = entry;
    cache->count++;
}

const struct config_reply_cache_entry *config_reply_cache_find(const struct config_reply_cache *cache,
                                                               const uint8_t id[CONFIG_REPLY_CACHE_ID_SIZE])
{
    for (const struct config_reply_cache_entry *entry = *find_bucket(cache, id); entry != NULL;
         entry = entry->next_same)
        if (memcmp(entry->id, id, CONFIG_REPLY_CACHE_ID_SIZE) == 0)
            return entry;
    return NULL;
}

uint64_t config_reply_cache_forget(struct config_reply_cache *cache, int64_t now)
{
    uint64_t number = 0;
    if (cache->oldest == NULL ||
        cache->oldest->at >= now - CONFIG_REPLY_CACHE_LIFE - CONFIG_REPLY_CACHE_SLACK)
        return 0;
    while (cache->oldest != NULL && cache->oldest->at < now - CONFIG_REPLY_CACHE_LIFE) {
        number = cache->oldest->number;
        evict_oldest(cache);
    }
    return number;
}
