/* File names of backup archives; see archive_name.h. */
#include "pure/storage/archive_name.h"

#include <inttypes.h>
#include <string.h>

#include "pure/base/text.h"

/* Reads `digits` digits, which `next` must follow. Returns -1 otherwise. */
static int take_number(const char **at, size_t digits, char next)
{
    int value = 0;
    if (strspn(*at, "0123456789") != digits || (*at)[digits] != next)
        return -1;
    for (size_t i = 0; i < digits; i++)
        value = value * 10 + ((*at)[i] - '0');
    *at += digits + 1;
    return value;
}

static bool take_time(const char **at, struct tm *ret_time)
{
    static const struct {
        size_t digits;
        char next;
        int min, max;
    } parts[] = {{4, '_', 1970, 9999}, {2, '_', 1, 12}, {2, '-', 1, 31},
                 {2, '_', 0, 23},      {2, '_', 0, 59}, {2, '.', 0, 60}};
    int values[6];
    for (size_t i = 0; i < 6; i++) {
        values[i] = take_number(at, parts[i].digits, parts[i].next);
        if (values[i] < parts[i].min || values[i] > parts[i].max)
            return false;
    }
    *ret_time = (struct tm){.tm_year = values[0] - 1900,
                            .tm_mon = values[1] - 1,
                            .tm_mday = values[2],
                            .tm_hour = values[3],
                            .tm_min = values[4],
                            .tm_sec = values[5],
                            .tm_isdst = -1};
    return true;
}

bool atl_archive_name_parse(const char *file, struct atl_archive_name *ret_name)
{
    static const char *const formats[] = {"vma",     "vma.zst", "vma.gz",  "vma.lzo", "tar",
                                          "tar.zst", "tar.gz",  "tar.lzo", "tgz",     "tar.bz2"};
    size_t length = strlen(file);
    *ret_name = (struct atl_archive_name){0};
    for (size_t i = 0; i < sizeof formats / sizeof *formats; i++) {
        size_t suffix = strlen(formats[i]) + 1;
        if (length > suffix && file[length - suffix] == '.' &&
            strcmp(file + length - suffix + 1, formats[i]) == 0) {
            ret_name->format = formats[i];
            ret_name->stem_length = length - suffix;
        }
    }
    if (ret_name->format == NULL)
        return false;
    ret_name->kind = ret_name->format[0] == 'v' ? "qemu" : "lxc";
    const char *prefix = ret_name->format[0] == 'v' ? "vzdump-qemu-" : "vzdump-lxc-";
    if (!atl_text_begins(file, prefix))
        return true;
    const char *at = file + strlen(prefix);
    size_t digits = strspn(at, "0123456789");
    int vmid = digits >= 3 && digits <= 9 && at[0] != '0' ? take_number(&at, digits, '-') : -1;
    if (vmid < 0)
        return true;
    ret_name->vmid = (uint32_t)vmid;
    ret_name->standard = take_time(&at, &ret_name->time) && at == file + ret_name->stem_length + 1;
    return true;
}

const char *atl_archive_name_build(const char *kind, uint32_t vmid, const struct tm *time,
                                   const char *compress, struct atl_arena *arena)
{
    const char *suffix = "";
    if (compress != NULL && strcmp(compress, "zstd") == 0)
        suffix = ".zst";
    else if (compress != NULL)
        suffix = strcmp(compress, "gzip") == 0 ? ".gz" : ".lzo";
    return atl_arena_format(arena, "vzdump-%s-%" PRIu32 "-%04d_%02d_%02d-%02d_%02d_%02d.%s%s", kind, vmid,
                            time->tm_year + 1900, time->tm_mon + 1, time->tm_mday, time->tm_hour,
                            time->tm_min, time->tm_sec, strcmp(kind, "qemu") == 0 ? "vma" : "tar", suffix);
}
