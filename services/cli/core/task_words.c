/* Names the common types of tasks in words. */
#include "core/view.h"
#include "pure/base/text.h"

static const char *find_words(const char *const rows[][2], size_t count, const char *type)
{
    for (size_t i = 0; i < count; i++)
        if (strcmp(rows[i][0], type) == 0)
            return rows[i][1];
    return NULL;
}

const char *cli_task_words(const char *type, struct atl_arena *arena)
{
    static const char *const types[][2] = {{"vzdump", "backup"},
                                           {"qmigrate", "migrate VM"},
                                           {"imgcopy", "upload"},
                                           {"imgdel", "delete volume"},
                                           {"volcopy", "copy volume"},
                                           {"move_volume", "move volume"},
                                           {"resize", "resize disk"},
                                           {"vncproxy", "console"},
                                           {"termproxy", "terminal"},
                                           {"vncshell", "shell"},
                                           {"guestexec", "run program"},
                                           {"guestcopy", "copy files"},
                                           {"spiceproxy", "console"},
                                           {"aptupdate", "find updates"},
                                           {"aptupgrade", "update node"},
                                           {"startall", "start all"},
                                           {"stopall", "shut down all"},
                                           {"migrateall", "migrate all"},
                                           {"hastart", "HA start"},
                                           {"hastop", "HA stop"},
                                           {"hashutdown", "HA shutdown"},
                                           {"hamigrate", "HA migrate"},
                                           {"binkeep", "move to bin"},
                                           {"binrestore", "bring back"},
                                           {"binempty", "empty bin"},
                                           {"prunebackups", "prune backups"},
                                           {"imageupdate", "list images"},
                                           {"ociregistrypull", "pull image"},
                                           {"srvreload", "reload service"},
                                           {"srvrestart", "restart service"},
                                           {"clustercreate", "create cluster"},
                                           {"clusterjoin", "join cluster"}};
    /* These follow "qm" or "vz". Other actions, such as start, are words already. */
    static const char *const actions[][2] = {{"destroy", "delete"},
                                             {"config", "change"},
                                             {"shutdown", "shut down"},
                                             {"backup", "back up"},
                                             {"rollback", "roll back"},
                                             {"delsnapshot", "delete snapshot of"},
                                             {"template", "make template of"},
                                             {"move", "move disk of"},
                                             {"stopped", "clean up"},
                                             {"hotplug", "change"}};
    const char *words = find_words(types, ATL_COUNT(types), type);
    if (words != NULL || (!atl_text_begins(type, "qm") && !atl_text_begins(type, "vz")))
        return words ?: type;
    return atl_arena_format(arena, "%s %s", find_words(actions, ATL_COUNT(actions), type + 2) ?: type + 2,
                            type[0] == 'q' ? "VM" : "CT");
}
