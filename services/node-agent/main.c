/* atoll-node-agent: reads a HostCall from standard input and writes a HostAnswer, or does the work of a task.
 */
#include <signal.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "atoll/node/v1/host.msg.h"
#include "certificate/acme.h"
#include "io/fs.h"
#include "io/nobody.h"
#include "io/wait.h"
#include "program/host.h"
#include "program/http.h"

enum { TASK_TYPES_MAX = 32, RACES_MAX = 20 };

static const struct node_method *const tables[] = {
    node_config_methods,  node_etc_methods,        node_journal_methods, node_package_methods,
    node_report_methods,  node_repository_methods, node_service_methods, node_certificate_methods,
    node_account_methods, node_plugin_methods,     node_order_methods,   node_entry_methods,
    node_outbox_methods,  node_delivery_methods,   node_warning_methods, node_upgrade_methods,
};

static const struct node_method *find_method(const char *name)
{
    for (size_t i = 0; i < ATL_COUNT(tables); i++)
        for (const struct node_method *method = tables[i]; method->rpc != NULL; method++)
            if (strcmp((*method->rpc)->name, name) == 0)
                return method;
    return NULL;
}

/* Returns NULL unless the bytes are a call of a known method with valid parameters. */
static const struct node_method *open_call(struct node_agent *host, const void *bytes, size_t size,
                                           const ProtobufCMessage **ret_input)
{
    const Atoll__Node__V1__HostCall *call =
        (const void *)atl_unpack(&atl_msg_node_v1_HostCall, bytes, size, host->arena);
    const struct node_method *method = call != NULL ? find_method(call->method) : NULL;
    if (method == NULL)
        return NULL;
    host->node = call->node;
    host->run_dir = call->run_dir;
    host->state_dir = call->state_dir;
    host->is_privileged = call->privileged;
    host->changes_targets = call->changes_targets;
    host->rpc = *method->rpc;
    *ret_input = atl_unpack(host->rpc->input, call->input.data, call->input.len, host->arena);
    struct atl_errors errors = {0};
    return *ret_input != NULL && atl_validate(host->rpc->input, *ret_input, &errors) == ATL_OK ? method
                                                                                               : NULL;
}

static enum atl_code run_task(struct atl_task *task, const uint8_t *spec, size_t size, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct node_agent host = {.arena = &arena, .task = task, .answer = pb_node_host_answer()};
    const ProtobufCMessage *input = NULL;
    const struct node_method *method = open_call(&host, spec, size, &input);
    if (method == NULL || method->work == NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "the task's specification is damaged");
    return method->work(&host, input, err);
}

static int run_worker(int argc, char **argv)
{
    struct atl_task_type types[TASK_TYPES_MAX];
    size_t count = 0;
    for (size_t i = 0; i < ATL_COUNT(tables); i++)
        for (const struct node_method *method = tables[i]; method->rpc != NULL; method++) {
            atl_assert(count < TASK_TYPES_MAX);
            if (method->task_type != NULL)
                types[count++] = (struct atl_task_type){method->task_type, run_task};
        }
    return atl_task_main(argc, argv, types, count);
}

static enum atl_code answer_call(struct node_agent *host, const struct atl_buf *call, struct atl_error *err)
{
    struct atl_wait wait = atl_wait_tries(RACES_MAX, 50 * ATL_MS);
    enum atl_code code = ATL_OK;
    do {
        const ProtobufCMessage *input = NULL;
        const struct node_method *method = open_call(host, call->data, call->length, &input);
        if (method == NULL)
            return atl_fail(err, ATL_E_INVALID, NULL,
                            "atoll-node-agent does not understand the call; restart compute-agent");
        host->lost_race = false;
        code = method->answer != NULL ? method->answer(host, input, err) : ATL_OK;
        if (code == ATL_OK && !host->skips_task)
            pb_node_host_answer_set_task_type(&host->answer, method->task_type);
    } while (code != ATL_OK && host->lost_race && atl_wait_pause(&wait));
    return code;
}

static bool write_answer(struct node_agent *host, enum atl_code code, const struct atl_error *error)
{
    pb_node_host_answer_set_code(&host->answer, code);
    pb_node_host_answer_set_field(&host->answer, error->field);
    pb_node_host_answer_set_text(&host->answer, error->text);
    if (code == ATL_OK && host->output != NULL) {
        uint8_t *output = atl_arena_alloc(host->arena, protobuf_c_message_get_packed_size(host->output) + 1);
        pb_node_host_answer_set_output(&host->answer, output, protobuf_c_message_pack(host->output, output));
    }
    uint8_t *bytes = atl_arena_alloc(host->arena, protobuf_c_message_get_packed_size(&host->answer.base));
    return atl_write_all(STDOUT_FILENO, bytes, protobuf_c_message_pack(&host->answer.base, bytes));
}

/* A change of the user clears the signal, so it is set afterwards. */
static void drop_privileges(void)
{
    const pid_t parent = getppid();
    if (atl_become_nobody() && prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 && getppid() == parent)
        return;
    perror("atoll-node-agent cannot become the user nobody");
    _exit(1);
}

/* Runs the parts that talk to other machines. LeakSanitizer cannot check such a process at its exit. */
static void run_exposed_part(int argc, char **argv)
{
    if (argc == 2 && strcmp(argv[1], "--transfer") == 0) {
        drop_privileges();
        _exit(node_transfer_main() ? 0 : 1);
    }
    if (argc == 4 && strcmp(argv[1], "--respond") == 0) {
        drop_privileges();
        node_responder_main(argv[2], argv[3]);
        _exit(1);
    }
}

int main(int argc, char **argv)
{
    run_exposed_part(argc, argv);
    if (atl_task_is_worker(argc, argv))
        return run_worker(argc, argv);
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf call = {0};
    if (argc != 1 || isatty(STDIN_FILENO) || !atl_fs_read_fd(STDIN_FILENO, ATL_BUS_MESSAGE_MAX, &call)) {
        (void)fputs("atoll-node-agent is internal: compute-agent runs it\n", stderr);
        return 2;
    }
    struct node_agent host = {.arena = &arena, .answer = pb_node_host_answer()};
    struct atl_error error = {0};
    bool is_written = write_answer(&host, answer_call(&host, &call, &error), &error);
    if (host.loop != NULL) {
        atl_bus_close(&host.bus);
        atl_loop_free(host.loop);
    }
    if (host.directory != NULL)
        atl_directory_free(&host.directory);
    return is_written ? 0 : 1;
}
