/* atoll-witness: options and verbs. */
/* Security of witness. User: atoll-witness. Outside input: answers of a cluster. */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cluster/crash.h"
#include "cluster/witness/witness.h"
#include "io/process.h"
#include "pure/base/text.h"

static const char usage[] =
    "usage: atoll-witness [--state-dir DIR] [--launcher PATH] serve\n"
    "       atoll-witness [--state-dir DIR] join TOKEN\n"
    "\n"
    "The witness of an Atoll cluster. 'serve' runs as a service. 'join' makes this machine the\n"
    "witness; create its join token on a node with 'atoll cluster witness create ADDRESS'.\n"
    "\n"
    "  --state-dir DIR    state folder (default: /var/lib/atoll-witness)\n"
    "  --launcher PATH    starts corosync-qnetd (default: atoll-qdevice next to this program)\n";

static int print_usage_error(void)
{
    (void)fputs(usage, stderr);
    return 2;
}

int main(int argc, char **argv)
{
    char *launcher ATL_FREE_AT_EXIT = atl_process_sibling_dup("atoll-qdevice");
    struct config_witness_options options = {
        .state_dir = "/var/lib/atoll-witness", .launcher = launcher, .crash_file = config_crash_file()};
    struct atl_error error = {0};
    int at = 1;
    for (; at + 1 < argc && atl_text_begins(argv[at], "--"); at += 2) {
        if (strcmp(argv[at], "--state-dir") == 0)
            options.state_dir = argv[at + 1];
        else if (strcmp(argv[at], "--launcher") == 0)
            options.launcher = argv[at + 1];
        else
            return print_usage_error();
    }
    enum atl_code code = ATL_OK;
    if (at + 1 == argc && strcmp(argv[at], "--help") == 0)
        return fputs(usage, stdout) == EOF;
    if (at + 1 == argc && strcmp(argv[at], "serve") == 0)
        code = config_witness_serve(&options, &error);
    else if (at + 2 == argc && strcmp(argv[at], "join") == 0)
        code = config_witness_join(&options, argv[at + 1], &error);
    else
        return print_usage_error();
    if (code == ATL_OK)
        return 0;
    (void)fprintf(stderr, "atoll-witness: %s\n", error.text);
    return 1;
}
