/* The commands of systemctl, systemd-run and sv. */
#include "tool/unit.h"

#include <unistd.h>

static const char *const systemctl_words[][3] = {
    [ATL_UNIT_START] = {"start"},
    [ATL_UNIT_STOP] = {"stop"},
    [ATL_UNIT_RESTART] = {"restart"},
    [ATL_UNIT_RELOAD_OR_RESTART] = {"reload-or-restart"},
    [ATL_UNIT_ENABLE_AND_START] = {"enable", "--now"},
    [ATL_UNIT_DISABLE] = {"disable"},
    [ATL_UNIT_DISABLE_AND_STOP] = {"disable", "--now"},
    [ATL_UNIT_DISABLE_RUNTIME] = {"disable", "--runtime"},
    [ATL_UNIT_RESET_FAILED] = {"reset-failed"},
    [ATL_UNIT_READ_FILES] = {"daemon-reload"},
    [ATL_UNIT_REBOOT] = {"reboot"},
    [ATL_UNIT_POWER_OFF] = {"poweroff"},
};

bool atl_unit_has_systemd(void)
{
    return access("/run/systemd/system", F_OK) == 0;
}

static struct atl_tool describe_systemctl(enum atl_unit_action action, const char *const *units, bool waits,
                                          struct atl_arena *arena)
{
    struct atl_argv words = {.arena = arena};
    ATL_ARGV_ADD(&words, "systemctl", waits ? NULL : "--no-block");
    atl_argv_add_list(&words, systemctl_words[action]);
    atl_argv_add_list(&words, units);
    return (struct atl_tool){.argv = words.items, .package = "systemd"};
}

struct atl_tool atl_unit_control(enum atl_unit_action action, const char *const *units,
                                 struct atl_arena *arena)
{
    return describe_systemctl(action, units, true, arena);
}

struct atl_tool atl_unit_queue(enum atl_unit_action action, const char *unit, struct atl_arena *arena)
{
    return describe_systemctl(action, (const char *const[]){unit, NULL}, false, arena);
}

const char *const *atl_unit_wrap(const struct atl_transient_unit *unit, const char *const *argv,
                                 struct atl_arena *arena)
{
    struct atl_argv words = {.arena = arena};
    ATL_ARGV_ADD(&words, "systemd-run", "--quiet", "--wait", "--collect",
                 unit->has_terminal ? "--pty" : "--pipe");
    if (unit->name != NULL)
        ATL_ARGV_ADD(&words, atl_arena_format(arena, "--unit=%s", unit->name));
    if (unit->variable != NULL)
        ATL_ARGV_ADD(&words, atl_arena_format(arena, "--setenv=%s", unit->variable));
    atl_argv_add_list(&words, argv);
    return words.items;
}

struct atl_tool atl_runit_control(enum atl_runit_action action, const char *folder, unsigned int wait_s,
                                  struct atl_arena *arena)
{
    static const char *const verbs[] = {
        [ATL_RUNIT_START] = "start",           [ATL_RUNIT_STOP] = "stop",
        [ATL_RUNIT_RESTART] = "restart",       [ATL_RUNIT_UP] = "up",
        [ATL_RUNIT_FORCE_STOP] = "force-stop", [ATL_RUNIT_FORCE_SHUTDOWN] = "force-shutdown",
    };
    struct atl_argv words = {.arena = arena};
    ATL_ARGV_ADD(&words, "sv");
    if (wait_s > 0)
        ATL_ARGV_ADD(&words, "-w", atl_arena_format(arena, "%u", wait_s));
    ATL_ARGV_ADD(&words, verbs[action], folder);
    return (struct atl_tool){.argv = words.items, .package = "runit"};
}
