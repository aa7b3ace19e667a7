/* Runs `diff -u` on two texts; see diff.h. */
#include "apply/host/diff.h"

#include <errno.h>
#include <string.h>
#include <sys/mman.h>

#include "core/option.h"
#include "io/fs.h"
#include "pure/base/buf.h"
#include "pure/formats/lines.h"
#include "tool/tool.h"

constexpr atl_ns DIFF_TIMEOUT = 5 * ATL_SECOND;

static enum atl_code run_diff(const char *path, const char *before, const char *after,
                              struct atl_arena *arena, char **ret_output, struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int old = memfd_create("before", MFD_CLOEXEC);
    if (old < 0 || !atl_write_all(old, before, strlen(before)))
        return atl_fail(err, ATL_E_IO, NULL, "%s", strerror(errno));
    const struct atl_tool diff = {.argv = ATL_ARGS("diff", "--unified", "--text", "--label", path, "--label",
                                                   atl_arena_format(arena, "%s.new", path), "/proc/self/fd/3",
                                                   "-"),
                                  .package = "diffutils",
                                  .timeout = DIFF_TIMEOUT,
                                  .input = after,
                                  .passed = old,
                                  .ignores_status = true};
    ATL_TRY(atl_tool_run(&diff, arena, ret_output, err));
    return (*ret_output)[0] != '\0' ? ATL_OK : atl_fail(err, ATL_E_STATE, NULL, "diff has failed");
}

const char *sdn_host_diff(const char *path, const char *before, const char *after, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    struct atl_error error = {0};
    char *rest = NULL;
    if (strcmp(before, after) == 0)
        return NULL;
    if (run_diff(path, before, after, arena, &rest, &error) != ATL_OK)
        return atl_arena_format(arena, "%s has changes that cannot be shown: %s\n", path, error.text);

    for (const char *line; (line = strsep(&rest, "\n")) != NULL && line[0] != '\0';) {
        char *key = NULL;
        char *value = NULL;
        (void)atl_text_pair(atl_arena_strdup(arena, line + 1 + strspn(line + 1, " \t#")), &key, &value);
        if (sdn_option_is_secret(atl_text_lower(key)))
            atl_buf_printf(&out, "%c\t%s (hidden)\n", line[0], key);
        else
            atl_buf_printf(&out, "%s\n", line);
    }
    return atl_arena_strdup(arena, out.data);
}
