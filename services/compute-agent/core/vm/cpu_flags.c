/* Translates the names of processor flags; see cpu_flags.h. */
#include "core/vm/cpu_flags.h"

#include "core/hardware/names.h"
#include "core/vm/config.h"
#include "pure/base/text.h"
#include "pure/formats/lines.h"

constexpr int FLAGS_MAX = 1400; /* more than fit into the parameter of a model */

static char *swap_separator(const char *name, char from, char to, struct atl_arena *arena)
{
    char *copy = atl_arena_strdup(arena, name);
    for (char *at = strchr(copy, from); at != NULL; at = strchr(at, from))
        *at = to;
    return copy;
}

/* Returns the name that `qemu -cpu help` prints. */
static const char *to_qemu_flag(const char *name, struct atl_arena *arena)
{
    static const char *const aliases[][2] = {
        {"sse3", "pni"}, {"pclmuldq", "pclmulqdq"}, {"sse4-1", "sse4.1"}, {"sse4-2", "sse4.2"},
        {"xd", "nx"},    {"ffxsr", "fxsr-opt"},     {"i64", "lm"}};
    const char *dashed = swap_separator(name, '_', '-', arena);
    for (size_t i = 0; i < ATL_COUNT(aliases); i++)
        if (strcmp(dashed, aliases[i][0]) == 0)
            return aliases[i][1];
    return dashed;
}

/* Takes QEMU's name. Returns NULL for a flag that libvirt 9 lacks. */
static const char *to_libvirt_flag(const char *name, struct atl_arena *arena)
{
    if (atl_text_begins(name, "kvm") || atl_text_begins(name, "vmx-") ||
        compute_list_has(
            "ace2,ace2-en,full-width-write,phe,phe-en,pmm,pmm-en,xcrypt,xcrypt-en,xstore,xstore-en", name))
        return NULL;
    if (compute_list_has("cmp-legacy,ds-cpl,fxsr-opt,lahf-lm,mbm-local,mbm-total,nodeid-msr,perfctr-core,"
                         "perfctr-nb,tsc-adjust",
                         name))
        return swap_separator(name, '-', '_', arena);
    return strcmp(name, "pclmulqdq") == 0 ? "pclmuldq" : name;
}

struct compute_cpu_flags compute_cpu_flags_split(const char *flags, struct atl_arena *arena)
{
    const char *names[FLAGS_MAX];
    char signs[FLAGS_MAX];
    size_t count = 0;
    char *rest = atl_arena_strdup(arena, flags);
    for (const char *flag = NULL; count < FLAGS_MAX && (flag = atl_text_item(&rest, ",;")) != NULL;) {
        /* A file that was edited by hand may have any text, but the name becomes an argument of QEMU. */
        if (strchr("+-", flag[0]) == NULL || flag[1] == '\0' || strpbrk(flag, "'\"\\=\r\n") != NULL)
            continue;
        signs[count] = flag[0];
        names[count++] = to_qemu_flag(flag + 1, arena);
    }

    ATL_BUF_AT_EXIT struct atl_buf for_libvirt = {0};
    ATL_BUF_AT_EXIT struct atl_buf for_qemu = {0};
    for (size_t i = 0; i < count; i++) {
        size_t later = i + 1;
        while (later < count && strcmp(names[later], names[i]) != 0)
            later++;
        const char *known = to_libvirt_flag(names[i], arena);
        if (later == count)
            atl_buf_printf(known != NULL ? &for_libvirt : &for_qemu, "%c%s;", signs[i], known ?: names[i]);
    }
    return (struct compute_cpu_flags){atl_arena_strdup(arena, for_libvirt.data ?: ""),
                                      atl_arena_strdup(arena, for_qemu.data ?: "")};
}

const char *compute_cpu_flags_find_unknown(const char *flags, const char *const *known,
                                           struct atl_arena *arena)
{
    /* QEMU does not list its enlightenments, and libvirt drops the others from a domain. */
    static const char unlisted[] = "nested-virt,cmt,cvt16,mbm-local,mbm-total,ospke,osxsave,pconfig";
    char *rest = atl_arena_strdup(arena, flags);
    for (const char *flag = NULL; (flag = atl_text_item(&rest, ",;")) != NULL;) {
        const char *name = to_qemu_flag(flag + 1, arena);
        if (!atl_text_begins(name, "hv-") && !compute_list_has(unlisted, name) &&
            !compute_qemu_lists(known, name))
            return flag + 1;
    }
    return NULL;
}
