/* For tests: sends one request, given as JSON, to atoll-network-apply. usage: sdn_apply_call RUN-DIR JSON */
#include <stdio.h>
#include <string.h>

#include "apply/client.h"
#include "atoll/network/v1/root.atl.h"

static void print_line(const char *line, void *)
{
    (void)puts(line);
}

int main(int argc, char **argv)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ProtobufCMessage *request = NULL;
    struct atl_error err = {0};
    if (argc != 3)
        return 2;
    enum atl_code code =
        atl_json_decode(&atl_msg_network_v1_RootRequest, argv[2], strlen(argv[2]), &arena, &request, &err);
    const struct sdn_apply_options options = {.run_dir = argv[1],
                                              .request = (const void *)request,
                                              .timeout = 60 * ATL_SECOND,
                                              .on_log = print_line};
    if (code == ATL_OK)
        code = sdn_apply_wait(&options, NULL, NULL, &err);
    if (code != ATL_OK)
        (void)fprintf(stderr, "%s: %s\n", atl_code_to_text(code), err.text);
    return code != ATL_OK;
}
