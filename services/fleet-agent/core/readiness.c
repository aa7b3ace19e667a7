/* Judges a new member over time. */
#include <stdlib.h>

#include "core/fleet.h"
#include "pure/base/text.h"

constexpr int UPDATE_HEALTHY_S = 60;
constexpr int READY_LIMIT_S = 1800;
constexpr int STOP_LIMIT_S = 10; /* longer than the restart of a container */
constexpr int SOCKET_LINE_MAX = 128;

/* A user who waits for a desktop does not wait for the default. */
uint32_t fleet_healthy_time_s(const Atoll__Fleet__V1__Policy *policy, const Atoll__Fleet__V1__Record *record)
{
    if (policy->has_ready_after)
        return policy->ready_after;
    return record->is_successor && record->user == NULL ? UPDATE_HEALTHY_S : 0;
}

uint32_t fleet_ready_limit_s(const Atoll__Fleet__V1__Policy *policy)
{
    return policy->ready_timeout ?: READY_LIMIT_S;
}

/* The limit does not end a healthy time that has begun. */
enum fleet_verdict fleet_judge_health(struct fleet_watch *watch, const Atoll__Fleet__V1__Policy *policy,
                                      const Atoll__Fleet__V1__Record *record, enum fleet_health health,
                                      int64_t now)
{
    watch->began = watch->began ?: now;
    watch->healthy_since = health == FLEET_IS_HEALTHY ? watch->healthy_since ?: now : 0;
    watch->stopped_since = health == FLEET_IS_STOPPED ? watch->stopped_since ?: now : 0;
    if (health == FLEET_IS_HEALTHY)
        return now - watch->healthy_since >= fleet_healthy_time_s(policy, record) ? FLEET_HAS_PASSED
                                                                                  : FLEET_KEEP_WATCHING;
    if (health == FLEET_IS_STOPPED && now - watch->stopped_since >= STOP_LIMIT_S)
        return FLEET_HAS_STOPPED;
    return now - watch->began >= fleet_ready_limit_s(policy) ? FLEET_HAS_TIMED_OUT : FLEET_KEEP_WATCHING;
}

/* A line is "NUMBER: ADDRESS:PORT REMOTE:PORT STATE", in hexadecimal, with little-endian addresses. */
static bool is_listener(char *line, uint32_t port)
{
    char *rest = NULL;
    const char *words[6] = {0};
    for (size_t i = 0; i < ATL_COUNT(words); i++)
        words[i] = strtok_r(i == 0 ? line : NULL, " :", &rest) ?: "";
    const bool is_local = (strlen(words[1]) == 8 && strcmp(words[1] + 6, "7F") == 0) ||
                          strcmp(words[1], "00000000000000000000000001000000") == 0 ||
                          strcmp(words[1], "0000000000000000FFFF00000100007F") == 0;
    return !is_local && strtoul(words[2], NULL, 16) == port && strcmp(words[5], "0A") == 0;
}

bool fleet_is_listening(const char *tables, uint32_t port)
{
    for (const char *line = tables; *line != '\0'; line = atl_text_next_line(line)) {
        char copy[SOCKET_LINE_MAX] = "";
        const size_t length = strcspn(line, "\n");
        memcpy(copy, line, length < sizeof copy ? length : sizeof copy - 1);
        if (is_listener(copy, port))
            return true;
    }
    return false;
}
