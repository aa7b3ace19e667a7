/* The names of snapshots, namespaces and the files in a snapshot. */
#include "backup/format/snapshot.h"

#include <stdio.h>
#include <string.h>

#define NAME_BYTES "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_.-"
#define TIME_MAX   INT64_C(253402300799) /* the end of the year 9999 */

constexpr int DAY_SECONDS = 86400;

bool atl_pbs_type_valid(const char *type)
{
    return strcmp(type, "vm") == 0 || strcmp(type, "ct") == 0 || strcmp(type, "host") == 0;
}

/* Returns the length of the valid name at the start of the text, or 0. */
static size_t measure_name(const char *text)
{
    size_t length = strspn(text, NAME_BYTES);
    return text[0] != '.' && text[0] != '-' && length < ATL_PBS_NAME_SIZE ? length : 0;
}

bool atl_pbs_name_valid(const char *name)
{
    size_t length = measure_name(name);
    return length > 0 && name[length] == '\0';
}

bool atl_pbs_namespace_valid(const char *ns)
{
    if (!ns || !*ns)
        return true;
    if (strlen(ns) >= ATL_PBS_NAMESPACE_SIZE)
        return false;
    for (int depth = 0; depth < ATL_PBS_NAMESPACE_DEPTH_MAX; depth++) {
        size_t length = measure_name(ns);
        if (length == 0 || ns[length] != '/')
            return length > 0 && ns[length] == '\0';
        ns += length + 1;
    }
    return false;
}

void atl_pbs_namespace_to_path(const char *ns, struct atl_buf *out)
{
    while (ns && *ns) {
        size_t length = strcspn(ns, "/");
        atl_buf_printf(out, "ns/%.*s/", (int)length, ns);
        ns += length + (ns[length] == '/');
    }
}

/* Days from 1970-01-01 to the first day of a month. The year is counted from March, so that February is last.
 */
static int64_t count_days(int64_t year, int64_t month)
{
    year -= month <= 2;
    int64_t since_march = (month + 9) % 12;
    return year * 365 + year / 4 - year / 100 + year / 400 + (153 * since_march + 2) / 5 - 719468;
}

static void write_digits(char *text, int count, int64_t value)
{
    for (int i = count - 1; i >= 0; i--, value /= 10)
        text[i] = (char)('0' + value % 10);
}

void atl_pbs_time_to_text(int64_t time, char ret_text[ATL_PBS_TIME_TEXT_SIZE])
{
    if (time < 0 || time > TIME_MAX)
        time = time < 0 ? 0 : TIME_MAX;
    int64_t days = time / DAY_SECONDS, seconds = time % DAY_SECONDS, year = 1970 + days / 366, month = 12;
    while (count_days(year + 1, 1) <= days)
        year++;
    while (count_days(year, month) > days)
        month--;
    memcpy(ret_text, "0000-00-00T00:00:00Z", ATL_PBS_TIME_TEXT_SIZE);
    write_digits(ret_text, 4, year);
    write_digits(ret_text + 5, 2, month);
    write_digits(ret_text + 8, 2, days - count_days(year, month) + 1);
    write_digits(ret_text + 11, 2, seconds / 3600);
    write_digits(ret_text + 14, 2, seconds / 60 % 60);
    write_digits(ret_text + 17, 2, seconds % 60);
}

static int64_t read_digits(const char *text, int count)
{
    int64_t value = 0;
    for (int i = 0; i < count; i++)
        value = value * 10 + (text[i] - '0');
    return value;
}

bool atl_pbs_time_from_text(const char *text, int64_t *ret_time)
{
    if (strlen(text) != ATL_PBS_TIME_TEXT_SIZE - 1)
        return false;
    int64_t days = count_days(read_digits(text, 4), read_digits(text + 5, 2)) + read_digits(text + 8, 2) - 1;
    int64_t time = days * DAY_SECONDS + read_digits(text + 11, 2) * 3600 + read_digits(text + 14, 2) * 60 +
                   read_digits(text + 17, 2);
    char again[ATL_PBS_TIME_TEXT_SIZE]; /* only a valid text comes out the same */
    atl_pbs_time_to_text(time, again);
    if (strcmp(text, again) != 0)
        return false;
    *ret_time = time;
    return true;
}

enum atl_code atl_pbs_snapshot_init(struct atl_pbs_snapshot *snapshot, const char *type, const char *id,
                                    int64_t time, struct atl_error *err)
{
    if (!type || !atl_pbs_type_valid(type))
        return atl_fail(err, ATL_E_INVALID, "backup-type", "the backup type must be vm, ct or host");
    if (!id || !atl_pbs_name_valid(id))
        return atl_fail(err, ATL_E_INVALID, "backup-id",
                        "the backup id may have only letters, digits, '_', '.' and '-'");
    if (time < 0 || time > TIME_MAX)
        return atl_fail(err, ATL_E_INVALID, "backup-time", "the backup time is out of range");
    struct atl_pbs_snapshot made = {.time = time};
    atl_copy(made.type, sizeof made.type, type);
    atl_copy(made.id, sizeof made.id, id);
    *snapshot = made;
    return ATL_OK;
}

void atl_pbs_snapshot_to_text(const struct atl_pbs_snapshot *snapshot,
                              char ret_text[ATL_PBS_SNAPSHOT_TEXT_SIZE])
{
    char time[ATL_PBS_TIME_TEXT_SIZE];
    atl_pbs_time_to_text(snapshot->time, time);
    snprintf(ret_text, ATL_PBS_SNAPSHOT_TEXT_SIZE, "%.7s/%.127s/%.20s", snapshot->type, snapshot->id, time);
}

enum atl_code atl_pbs_snapshot_from_text(const char *text, struct atl_pbs_snapshot *ret_snapshot,
                                         struct atl_error *err)
{
    char copy[ATL_PBS_SNAPSHOT_TEXT_SIZE], *rest = copy;
    bool whole = atl_copy(copy, sizeof copy, text);
    const char *type = strsep(&rest, "/"), *id = strsep(&rest, "/");
    int64_t time = 0;
    if (!whole || !rest || !atl_pbs_time_from_text(rest, &time))
        return atl_fail(err, ATL_E_INVALID, NULL,
                        "'%s' is not a snapshot, such as vm/100/2026-01-31T11:00:00Z", text);
    return atl_pbs_snapshot_init(ret_snapshot, type, id, time, err);
}

enum atl_pbs_file_kind atl_pbs_file_kind_of(const char *name)
{
    const char *ending = strrchr(name, '.');
    if (!ending || !atl_pbs_name_valid(name))
        return ATL_PBS_FILE_OTHER;
    if (strcmp(ending, ".blob") == 0)
        return ATL_PBS_FILE_BLOB;
    if (strcmp(ending, ".fidx") == 0)
        return ATL_PBS_FILE_FIXED;
    return strcmp(ending, ".didx") == 0 ? ATL_PBS_FILE_DYNAMIC : ATL_PBS_FILE_OTHER;
}
