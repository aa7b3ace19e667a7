/* atoll-node-agent: answers one call about the node's operating system, or does the work of one task. */
/*
 * Security of node-agent. User: root; its HTTP and SMTP clients are nobody. Outside input: requests of users;
 * mail to root; answers of ACME servers and notification targets.
 */
#include <signal.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "certificate/acme.h"
#include "io/nobody.h"
#include "program/host.h"
#include "program/http.h"

ATL_ONESHOT_PROGRAM(program, node_agent);

/*
 * Becomes nobody, or exits. It sets the parent-death signal afterwards, because a change of the user clears
 * it.
 */
static void drop_privileges(void)
{
    const pid_t parent = getppid();
    if (atl_become_nobody() && prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 && getppid() == parent)
        return;
    perror("atoll-node-agent cannot become the user nobody");
    _exit(1);
}

/*
 * Runs a transfer to another machine and exits, if the arguments ask for that. It uses _exit(), because
 * LeakSanitizer cannot check a process that has changed its user.
 */
static void run_exposed_part(int argc, char **argv)
{
    if (argc == 2 && strcmp(argv[1], "--transfer") == 0) {
        drop_privileges();
        _exit(node_transfer_main() ? 0 : 1);
    }
}

int main(int argc, char **argv)
{
    run_exposed_part(argc, argv);
    return atl_oneshot_main(&program, argc, argv);
}
