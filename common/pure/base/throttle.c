/* Failed logins, in a hash table of four-slot sets. */
#include "pure/base/throttle.h"

#include <string.h>

#include "pure/base/fnv.h"

constexpr int WAYS = 4;

static size_t set_of(uint64_t key)
{
    return (key ^ key >> 32) % (ATL_THROTTLE_SLOTS / WAYS) * WAYS;
}

/* Some realms ignore case, so all spellings of a name count together. */
static uint64_t pair_key(uint64_t client, const char *user)
{
    uint64_t key = client;
    do {
        const char letter = (char)(*user >= 'A' && *user <= 'Z' ? *user - 'A' + 'a' : *user);
        key = atl_fnv64(key, &letter, 1);
    } while (*user++ != '\0');
    return key;
}

static uint64_t user_key(const char *user)
{
    return pair_key(UINT64_MAX, user);
}

static uint32_t current_failures(const struct atl_throttle_slot *slot, atl_ns now)
{
    return now < slot->until ? slot->failures : 0;
}

static void count_failure(struct atl_throttle *throttle, uint64_t key, atl_ns now)
{
    struct atl_throttle_slot *set = &throttle->slots[set_of(key)];
    struct atl_throttle_slot *slot = &set[0];
    for (size_t i = 0; i < WAYS; i++) {
        if (set[i].key == key) {
            slot = &set[i];
            break;
        }
        if (current_failures(&set[i], now) < current_failures(slot, now))
            slot = &set[i];
    }
    if (slot->key != key || now >= slot->until)
        *slot = (struct atl_throttle_slot){.key = key, .until = now + ATL_MINUTE};
    slot->failures++;
}

static uint32_t failures_of(const struct atl_throttle *throttle, uint64_t key, atl_ns now)
{
    const struct atl_throttle_slot *set = &throttle->slots[set_of(key)];
    for (size_t i = 0; i < WAYS; i++)
        if (set[i].key == key)
            return current_failures(&set[i], now);
    return 0;
}

void atl_throttle_failed(struct atl_throttle *throttle, uint64_t client, const char *user, atl_ns now)
{
    count_failure(throttle, client, now);
    count_failure(throttle, pair_key(client, user), now);
    if (strchr(user, '@') != NULL) /* requests without a user share one name */
        count_failure(throttle, user_key(user), now);
}

static void refund_failure(struct atl_throttle *throttle, uint64_t key)
{
    struct atl_throttle_slot *set = &throttle->slots[set_of(key)];
    for (size_t i = 0; i < WAYS; i++)
        if (set[i].key == key && set[i].failures > 0 && --set[i].failures == 0)
            set[i].until = 0;
}

void atl_throttle_refund(struct atl_throttle *throttle, uint64_t client, const char *user)
{
    refund_failure(throttle, client);
    refund_failure(throttle, pair_key(client, user));
    if (strchr(user, '@') != NULL)
        refund_failure(throttle, user_key(user));
}

void atl_throttle_succeeded(struct atl_throttle *throttle, uint64_t client, const char *user)
{
    uint64_t pair = pair_key(client, user);
    throttle->known[(pair ^ pair >> 32) % ATL_THROTTLE_KNOWN] = pair;
}

bool atl_throttle_blocks(const struct atl_throttle *throttle, uint64_t client, const char *user, atl_ns now)
{
    uint64_t pair = pair_key(client, user);
    bool is_known = throttle->known[(pair ^ pair >> 32) % ATL_THROTTLE_KNOWN] == pair;
    return failures_of(throttle, pair, now) >= ATL_FAILURES_MAX ||
           failures_of(throttle, client, now) >= ATL_CLIENT_FAILURES_MAX ||
           (!is_known && failures_of(throttle, user_key(user), now) >= ATL_USER_FAILURES_MAX);
}
