/* The files in RUN/lxc/ID that tell about process 1: its end, its restarts and its health; see lxc.h. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "drivers/lxc.h"
#include "io/fs.h"

constexpr int RECORD_BYTES = 128;

static bool read_record(const char *folder, const char *name, char text[RECORD_BYTES])
{
    ATL_FREE_AT_EXIT char *path = atl_format("%s/%s", folder, name);
    return atl_fs_read_text(path, text, RECORD_BYTES, NULL, NULL) == ATL_OK;
}

static void write_record(const char *folder, const char *name, const char *text)
{
    ATL_FREE_AT_EXIT char *path = atl_format("%s/%s", folder, name);
    (void)atl_fs_replace(path, text, strlen(text), NULL, NULL); /* fails if a stop has removed the folder */
}

bool compute_ct_read_end(const char *folder, struct compute_ct_end *ret_end)
{
    char text[RECORD_BYTES];
    return read_record(folder, COMPUTE_CT_ENDED, text) &&
           sscanf(text, "%3" SCNu32 " %19" SCNd64 " %19" SCNd64 " %9d", &ret_end->code, &ret_end->ran_s,
                  &ret_end->time, &ret_end->monitor) == 4;
}

void compute_ct_write_end(const char *folder, const struct compute_ct_end *end)
{
    ATL_FREE_AT_EXIT char *text = atl_format("%" PRIu32 " %" PRId64 " %" PRId64 " %d\n", end->code,
                                             end->ran_s, end->time, end->monitor);
    write_record(folder, COMPUTE_CT_ENDED, text);
}

void compute_ct_forget_end(const char *folder)
{
    ATL_FREE_AT_EXIT char *ended = atl_format("%s/" COMPUTE_CT_ENDED, folder);
    ATL_FREE_AT_EXIT char *restarts = atl_format("%s/" COMPUTE_CT_RESTARTS, folder);
    (void)unlink(ended); /* may not exist */
    (void)unlink(restarts);
}

struct compute_ct_restarts compute_ct_read_restarts(const char *folder)
{
    char text[RECORD_BYTES];
    struct compute_ct_restarts restarts;
    if (read_record(folder, COMPUTE_CT_RESTARTS, text) &&
        sscanf(text, "%10" SCNu32 " %10" SCNu32 " %19" SCNd64 " %19" SCNd64, &restarts.count,
               &restarts.streak, &restarts.counted, &restarts.due) == 4)
        return restarts;
    return (struct compute_ct_restarts){0};
}

void compute_ct_write_restarts(const char *folder, const struct compute_ct_restarts *restarts)
{
    ATL_FREE_AT_EXIT char *text =
        atl_format("%" PRIu32 " %" PRIu32 " %" PRId64 " %" PRId64 "\n", restarts->count, restarts->streak,
                   restarts->counted, restarts->due);
    write_record(folder, COMPUTE_CT_RESTARTS, text);
}

enum compute_health compute_ct_read_health(const char *folder)
{
    char text[RECORD_BYTES];
    unsigned int health = 0;
    atl_ns until = 0;
    if (!read_record(folder, COMPUTE_CT_HEALTH, text))
        return COMPUTE_HEALTH_NONE;
    const bool is_current = sscanf(text, "%1u %19" SCNd64, &health, &until) == 2 &&
                            health <= COMPUTE_UNHEALTHY && atl_clock_monotonic() < until;
    return is_current ? (enum compute_health)health : COMPUTE_UNHEALTHY;
}

void compute_ct_write_health(const char *folder, enum compute_health health, atl_ns lifetime)
{
    ATL_FREE_AT_EXIT char *text = atl_format("%u %" PRId64 "\n", health, atl_clock_monotonic() + lifetime);
    write_record(folder, COMPUTE_CT_HEALTH, text);
}
