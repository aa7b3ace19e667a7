/*
 * atoll-lxc-await FOLDER: liblxc's hook before init. It waits for atoll-lxc-plug, or becomes that program if
 * it has not seen these links. Each start waits for this hook, so it loads no library but libc.
 */
/* Security of lxc-await. User: root. Outside input: none. */
#include <fcntl.h>
#include <net/if.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "ct/helper/helper.h"
#include "drivers/lxc.h"
#include "io/fs.h"
#include "io/lock.h"
#include "io/process.h"

/* Each line has the index and the name of a link. */
static bool are_links_current(char *lines)
{
    for (char *line = strsep(&lines, "\n"); lines != NULL; line = strsep(&lines, "\n")) {
        char *name = NULL;
        const unsigned long index = strtoul(line, &name, 10);
        if (*name != ' ' || if_nametoindex(name + 1) != index)
            return false;
    }
    return true;
}

static int await_ports(const char *folder)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *done = atl_arena_format(&arena, "%s/" COMPUTE_CT_PORTS_DONE, folder);
    const char *failure = atl_arena_format(&arena, "%s/" COMPUTE_CT_PORTS_ERROR, folder);
    ATL_CLOSE_AT_EXIT int lock_fd =
        open(atl_arena_format(&arena, "%s/" COMPUTE_CT_PORTS, folder), O_RDONLY | O_CLOEXEC);
    char lines[2048];
    /* The holder of the lock has deadlines. */
    if (atl_lock_block(lock_fd, ATL_LOCK_SHARED) &&
        atl_fs_read_text(done, lines, sizeof lines, NULL, NULL) == ATL_OK && unlink(done) == 0 &&
        strchr(lines, '\n') != NULL && are_links_current(lines))
        return access(failure, F_OK) == 0;
    const char *program = atl_process_sibling("atoll-lxc-plug", &arena);
    (void)unlink(failure); /* it concerns other links */
    (void)execl(program, program, folder, (char *)NULL);
    return 1;
}

int main(int argc, char **argv)
{
    return argc >= 2 ? await_ports(argv[1]) : 2; /* liblxc appends further arguments */
}
