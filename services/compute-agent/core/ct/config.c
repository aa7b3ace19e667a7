/* Compiles a container configuration into liblxc settings: identity, isolation, features, raw lines. */
#include "core/ct/config.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "core/ct/build.h"
#include "core/ct/helper_spec.h"
#include "pure/base/array.h"
#include "pure/guest/lxc_keys.h"

void compute_ct_add(struct compute_ct_build *build, const char *key, const char *value)
{
    struct compute_ct_plan *plan = &build->plan;
    ATL_APPEND(build->arena, plan->items, plan->count, &build->item_capacity,
               (struct compute_ct_item){.key = key, .value = value});
}

void compute_ct_addf(struct compute_ct_build *build, const char *key, const char *format, ...)
{
    char text[4096];
    va_list args;
    va_start(args, format);
    int length = vsnprintf(text, sizeof text, format, args);
    va_end(args);
    atl_assert(length >= 0);
    atl_assert((size_t)length < sizeof text);
    compute_ct_add(build, key, atl_arena_strdup(build->arena, text));
}

bool compute_ct_unmanaged(const Atoll__Lxc__V1__Config *config)
{
    return config->ostype == NULL || strcmp(config->ostype, "unmanaged") == 0;
}

char *compute_ct_veth(uint32_t vmid, uint32_t index, struct atl_arena *arena)
{
    return atl_arena_format(arena, "veth%" PRIu32 "i%" PRIu32, vmid, index);
}

/* Translates an architecture name of the API for liblxc. */
static const char *arch_name(const char *arch)
{
    static const struct {
        const char *ours;
        const char *theirs;
    } names[] = {{"amd64", "x86_64"}, {"i386", "i686"},       {"arm64", "aarch64"},
                 {"armhf", "armv7l"}, {"riscv64", "riscv64"}, {"riscv32", "riscv32"}};
    for (size_t i = 0; arch != NULL && i < ATL_COUNT(names); i++)
        if (strcmp(arch, names[i].ours) == 0)
            return names[i].theirs;
    return "x86_64";
}

static void add_identity(struct compute_ct_build *build)
{
    const Atoll__Lxc__V1__Config *config = build->config;
    const struct compute_ct_host_info *host_info = build->host_info;
    compute_ct_add(build, "lxc.arch", arch_name(config->arch));
    if (config->hostname != NULL)
        compute_ct_add(build, "lxc.uts.name", config->hostname);
    else
        compute_ct_addf(build, "lxc.uts.name", "CT%" PRIu32, host_info->vmid);
    const char *command = atl_command_line(build);
    if (command != NULL)
        compute_ct_add(build, "lxc.init.cmd", command);
    bool console = !config->has_console || config->console;
    compute_ct_addf(build, "lxc.tty.max", "%d",
                    config->has_tty && config->tty >= 0 && config->tty <= 6 ? (int)config->tty
                                                                            : COMPUTE_CT_TTYS);
    compute_ct_add(build, "lxc.pty.max", "1024");
    if (!console)
        compute_ct_add(build, "lxc.console.path", "none");
    compute_ct_addf(build, "lxc.log.file", "%s/log", host_info->run_dir);
    compute_ct_add(build, "lxc.log.level", config->debug ? "DEBUG" : "WARN");
    compute_ct_addf(build, "lxc.cgroup.dir.monitor", "%s/monitor-%" PRIu32, host_info->cgroup_base,
                    host_info->vmid);
    compute_ct_addf(build, "lxc.cgroup.dir.monitor.pivot", "%s/pivot", host_info->cgroup_base);
    compute_ct_addf(build, "lxc.cgroup.dir.container", "%s/%" PRIu32, host_info->cgroup_base,
                    host_info->vmid);
    /* Limits are set one level above the cgroup that the container can write to. */
    compute_ct_add(build, "lxc.cgroup.dir.container.inner", "ns");
}

/* Allows a privileged container these devices and denies all others. */
static void add_privileged(struct compute_ct_build *build)
{
    static const char *const allow[] = {
        "c *:* m",   "b *:* m",   "c 1:3 rwm", "c 1:5 rwm", "c 1:7 rwm",   "c 1:8 rwm",
        "c 1:9 rwm", "c 5:0 rwm", "c 5:1 rwm", "c 5:2 rwm", "c 136:* rwm",
    };
    const char *prefix = build->host_info->cgroup_version == 2 ? "lxc.cgroup2.devices" : "lxc.cgroup.devices";
    compute_ct_add(build, "lxc.cap.drop", "mac_admin mac_override sys_time sys_module sys_rawio");
    const char *key = atl_arena_format(build->arena, "%s.allow", prefix);
    compute_ct_add(build, atl_arena_format(build->arena, "%s.deny", prefix), "a");
    for (size_t i = 0; i < ATL_COUNT(allow); i++)
        compute_ct_add(build, key, allow[i]);
    const Atoll__Lxc__V1__Features *features = build->config->features;
    if (features != NULL && features->fuse)
        compute_ct_add(build, key, "c 10:229 rwm");
}

static void add_isolation(struct compute_ct_build *build)
{
    const Atoll__Lxc__V1__Features *features = build->config->features;
    const struct compute_ct_host_info *host_info = build->host_info;
    bool rw_sys = features != NULL && features->force_rw_sys;
    if (build->plan.unprivileged) {
        compute_ct_addf(build, "lxc.idmap", "u 0 %" PRIu32 " %" PRIu32, host_info->map_first,
                        host_info->map_count);
        compute_ct_addf(build, "lxc.idmap", "g 0 %" PRIu32 " %" PRIu32, host_info->map_first,
                        host_info->map_count);
    } else {
        add_privileged(build);
    }
    compute_ct_addf(build, "lxc.mount.auto", "cgroup:mixed proc:mixed sys:%s", rw_sys ? "rw" : "mixed");
    compute_ct_addf(build, "lxc.seccomp.profile", "%s/seccomp", host_info->run_dir);
    /* A privileged container may create device nodes anyway. */
    build->plan.mknod = build->plan.unprivileged && features != NULL && features->mknod;
    if (build->plan.mknod)
        compute_ct_addf(build, "lxc.seccomp.notify.proxy", "unix:%s/mknod.sock", host_info->run_dir);
}

static enum atl_code add_mount_types(struct compute_ct_build *build, const char *list)
{
    static const char *const known[] = {"nfs", "nfs4",  "cifs",  "fuse",   "ext4",
                                        "xfs", "btrfs", "tmpfs", "overlay"};
    for (const char *at = list; *at != '\0';) {
        size_t length = strcspn(at, "; ");
        char name[32];
        bool ok = false;
        if (length < sizeof name) {
            memcpy(name, at, length);
            name[length] = '\0';
            for (size_t i = 0; i < ATL_COUNT(known); i++)
                ok = ok || strcmp(name, known[i]) == 0;
        }
        if (!ok && length > 0 && !build->plan.unprivileged) /* otherwise the setting has no effect anyway */
            return atl_fail(build->err, ATL_E_INVALID, "features",
                            "mount: a container may not mount file system type '%.*s'", (int)length, at);
        if (ok && build->host_info->apparmor != NULL)
            compute_ct_addf(build, "lxc.apparmor.raw", "mount fstype=%s,", name);
        at += length + (at[length] != '\0' ? 1 : 0);
    }
    return ATL_OK;
}

static enum atl_code add_features(struct compute_ct_build *build)
{
    const Atoll__Lxc__V1__Features *features = build->config->features;
    bool nesting = features != NULL && features->nesting;
    const char *apparmor = build->host_info->apparmor;
    compute_ct_add(build, "lxc.apparmor.profile", apparmor ?: "unconfined");
    if (apparmor != NULL && nesting)
        compute_ct_add(build, "lxc.apparmor.allow_nesting", "1");
    if (nesting) {
        compute_ct_add(build, "lxc.mount.entry", "proc dev/.lxc/proc proc create=dir,optional 0 0");
        compute_ct_add(build, "lxc.mount.entry", "sys dev/.lxc/sys sysfs create=dir,optional 0 0");
    }
    if (features != NULL && features->fuse) {
        compute_ct_add(build, "lxc.mount.entry", "/dev/fuse dev/fuse none bind,create=file,optional 0 0");
        compute_ct_add(build, "lxc.mount.entry",
                       "/sys/fs/fuse/connections sys/fs/fuse/connections none bind,optional 0 0");
    }
    if (features != NULL && features->mount != NULL)
        return add_mount_types(build, features->mount);
    return ATL_OK;
}

/* Denies system calls that bypass the isolation. keyctl returns ENOSYS, so that systemd runs without it. */
static const char *seccomp_text(const struct compute_ct_build *build)
{
    const Atoll__Lxc__V1__Features *features = build->config->features;
    /* The mode selects character devices: 61440 is S_IFMT, and 8192 is S_IFCHR. */
    static const char notify[] = "mknod notify [1,8192,SCMP_CMP_MASKED_EQ,61440]\n"
                                 "mknodat notify [2,8192,SCMP_CMP_MASKED_EQ,61440]\n";
    bool keyctl = features != NULL && features->keyctl;
    return atl_arena_format(build->arena,
                            "2\ndenylist\nreject_force_umount\n[all]\nkexec_load errno 1\n"
                            "open_by_handle_at errno 1\ninit_module errno 1\nfinit_module errno 1\n"
                            "delete_module errno 1\n%s%s",
                            build->plan.unprivileged && !keyctl ? "keyctl errno 38\n" : "",
                            build->plan.mknod ? notify : "");
}

struct id_range {
    char kind;             /* 'u' or 'g'; 0: the line is no such range */
    unsigned int first[2]; /* in the container, and on the host */
    unsigned int count;
};

static struct id_range read_id_range(const struct atl_line *line)
{
    struct id_range range = {0};
    const bool is_range =
        strcmp(line->key, "lxc.idmap") == 0 && sscanf(line->value, " %c %10u %10u %10u", &range.kind,
                                                      &range.first[0], &range.first[1], &range.count) == 4;
    return is_range ? range : (struct id_range){0};
}

static bool id_ranges_overlap(const struct id_range *one, const struct id_range *other)
{
    for (size_t side = 0; side < 2 && one->kind == other->kind; side++)
        if (one->first[side] < (uint64_t)other->first[side] + other->count &&
            other->first[side] < (uint64_t)one->first[side] + one->count)
            return true;
    return false;
}

/* liblxc would fail at these, and name neither the line nor the cause. */
static enum atl_code check_id_ranges(const struct atl_line *raw, size_t count, struct atl_error *err)
{
    bool has_users = false;
    bool has_groups = false;
    for (size_t i = 0; i < count; i++) {
        const struct id_range range = read_id_range(&raw[i]);
        has_users |= range.kind == 'u';
        has_groups |= range.kind == 'g';
        for (size_t k = 0; k < i && range.kind != 0; k++) {
            const struct id_range earlier = read_id_range(&raw[k]);
            if (id_ranges_overlap(&earlier, &range))
                return atl_fail(err, ATL_E_INVALID, "lxc.idmap", "the ranges '%s' and '%s' overlap",
                                raw[k].value, raw[i].value);
        }
    }
    if (has_users != has_groups)
        return atl_fail(err, ATL_E_INVALID, "lxc.idmap",
                        "these lines replace the whole map, so add one that begins with '%c'",
                        has_users ? 'g' : 'u');
    return ATL_OK;
}

static enum atl_code add_raw(struct compute_ct_build *build, const struct atl_line *raw, size_t raw_count)
{
    bool own_map = false;
    for (size_t i = 0; i < raw_count; i++) {
        if (!atl_lxc_key_is_allowed(raw[i].key))
            return atl_fail(build->err, ATL_E_INVALID, raw[i].key,
                            "the raw setting '%s' is not allowed in a container configuration", raw[i].key);
        own_map = own_map || strcmp(raw[i].key, "lxc.idmap") == 0;
    }
    ATL_TRY(check_id_ranges(raw, raw_count, build->err));
    if (own_map) { /* a map in the file replaces the default map */
        size_t kept = 0;
        for (size_t i = 0; i < build->plan.count; i++)
            if (strcmp(build->plan.items[i].key, "lxc.idmap") != 0)
                build->plan.items[kept++] = build->plan.items[i];
        build->plan.count = kept;
    }
    for (size_t i = 0; i < raw_count; i++)
        compute_ct_add(build, raw[i].key, raw[i].value);
    return ATL_OK;
}

enum atl_code compute_ct_compile(const Atoll__Lxc__V1__Config *config, const struct atl_line *raw,
                                 size_t raw_count, const struct compute_ct_host_info *host_info,
                                 struct atl_arena *arena, struct compute_ct_plan *ret_plan,
                                 struct atl_error *err)
{
    atl_assert(host_info->cgroup_version == 1 || host_info->cgroup_version == 2);
    atl_assert(host_info->run_dir[0] == '/');
    struct compute_ct_build build = {.arena = arena, .config = config, .host_info = host_info, .err = err};
    build.plan.unprivileged = config->has_unprivileged && config->unprivileged;
    if (config->rootfs == NULL || config->rootfs->volume == NULL)
        return atl_fail(err, ATL_E_INVALID, "rootfs",
                        ATL_CODED("no-root-volume", "the container has no root volume"));
    build.map = compute_ct_map_build(config, raw, raw_count, host_info, arena);
    build.plan.debug = config->debug;
    add_identity(&build);
    compute_ct_build_environment(&build);
    add_isolation(&build);
    ATL_TRY(add_features(&build));
    ATL_TRY(compute_ct_build_mounts(&build));
    ATL_TRY(compute_ct_build_devices(&build));
    ATL_TRY(compute_ct_build_net(&build));
    ATL_TRY(compute_ct_build_process(&build, ATL_FIND(raw, raw_count, key, "lxc.init.cmd") != NULL));
    compute_ct_build_limits(&build);
    ATL_TRY(add_raw(&build, raw, raw_count));
    build.plan.seccomp = seccomp_text(&build);
    *ret_plan = build.plan;
    return ATL_OK;
}

void compute_ct_plan_text(const struct compute_ct_plan *plan, struct atl_buf *out)
{
    for (size_t i = 0; i < plan->count; i++)
        atl_buf_printf(out, "%s = %s\n", plan->items[i].key, plan->items[i].value ?: "");
}
