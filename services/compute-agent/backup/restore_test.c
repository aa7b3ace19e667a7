/* Restores a backup to a temporary guest, boots it without a network and removes it; see restore_test.h. */
#include "backup/restore_test.h"

#include <dirent.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "atoll/backup/v1/assist.atl.h"
#include "atoll/lxc/v1/lxc.atl.h"
#include "atoll/qemu/v1/qemu.atl.h"
#include "atoll/task/v1/common.pb-c.h"
#include "client/service.h"
#include "guest/guest.h"
#include "io/fs.h"
#include "pure/access/isolate.h"
#include "pure/base/fnv.h"
#include "pure/base/temporary.h"
#include "pure/codec/guest_identity.h"
#include "task/undone.h"
#include "tree/txn.h"

#define RECORDS "%s/compute-agent/restore-tests"
constexpr atl_ns POLL_PERIOD = 100 * ATL_MS;

/* High ids have no permissions, pools or jobs that were prepared for another guest. */
constexpr int VMID_FIRST = 999000000;
constexpr int VMID_COUNT = 900000;
constexpr int ATTEMPTS_MAX = 8;
constexpr int STAY_UP_SECONDS = 10;
constexpr int PARAMS_MAX = 12;
constexpr int REQUEST_SECONDS_MAX = 240;

struct methods {
    bool is_vm;
    const struct compute_guest_kind *kind;
    const struct atl_message *file;
    const struct atl_rpc *create, *start, *status, *stop, *remove;
};

/* letter: 'q' for qemu, 'l' for lxc. */
static struct methods methods_of(char letter)
{
    if (letter == 'l')
        return (struct methods){.kind = &compute_ct_kind,
                                .file = &atl_msg_lxc_v1_File,
                                .create = &atl_rpc_lxc_v1_Lxc_Create,
                                .start = &atl_rpc_lxc_v1_Lxc_Start,
                                .status = &atl_rpc_lxc_v1_Lxc_GetStatus,
                                .stop = &atl_rpc_lxc_v1_Lxc_Stop,
                                .remove = &atl_rpc_lxc_v1_Lxc_Delete};
    return (struct methods){.is_vm = true,
                            .kind = &compute_vm_kind,
                            .file = &atl_msg_qemu_v1_File,
                            .create = &atl_rpc_qemu_v1_Qemu_Create,
                            .start = &atl_rpc_qemu_v1_Qemu_Start,
                            .status = &atl_rpc_qemu_v1_Qemu_GetStatus,
                            .stop = &atl_rpc_qemu_v1_Qemu_Stop,
                            .remove = &atl_rpc_qemu_v1_Qemu_Delete};
}

struct test {
    struct atl_task *task;
    struct atl_task_reader *reader;
    struct atl_arena arena;
    struct methods methods;
    uint32_t vmid;
    const char *owner;            /* the UPID of the task that created the guest */
    struct atl_revision revision; /* of the guest's file; the agent must have seen it */
    bool is_cleaning;             /* tasks go on after this one was stopped */
};

static void test_done(struct test *test)
{
    atl_task_reader_free(test->reader);
    atl_arena_done(&test->arena);
}

/* more ends with an entry without a name, and may be NULL. Entries without a value are left out. */
static enum atl_code call_method(struct test *test, const struct atl_rpc *rpc, const struct atl_param *more,
                                 const ProtobufCMessage **ret_output, struct atl_error *err)
{
    struct atl_param params[PARAMS_MAX] = {{"node", atl_task_node(test->task)},
                                           {"vmid", atl_arena_format(&test->arena, "%" PRIu32, test->vmid)}};
    size_t count = 2;
    ProtobufCMessage *input = NULL;
    for (; more != NULL && more->name != NULL; more++)
        if (more->value != NULL)
            params[count++] = *more;
    if (atl_params_decode(rpc->input, params, count, &test->arena, &input, NULL) != ATL_OK)
        return atl_fail(err, ATL_E_INTERNAL, NULL, "invalid parameters for %s", rpc->name);
    const struct atl_call_options options = {.min_revision = test->revision,
                                             .task = atl_task_upid(test->task)};
    struct atl_bus *bus = NULL;
    ATL_TRY(atl_task_bus(test->task, &bus, err));
    return atl_bus_call_wait(bus, rpc, input, &options, &test->arena, ret_output, err);
}

static void pause_test(const struct test *test, atl_ns duration)
{
    (void)atl_loop_wait(atl_task_loop(test->task), NULL, duration);
}

/* Starts a task and waits for its end, also across a restart of the agent. */
static enum atl_code run_task(struct test *test, const struct atl_rpc *rpc, const struct atl_param *more,
                              struct atl_error *err)
{
    const struct atl_client client = {.transport = &atl_client_service, .link = test->task};
    const struct atl_client_wait options = {.own_task = test->is_cleaning ? NULL : test->task,
                                            .patience = ATL_NO_TIMEOUT,
                                            .passes_stop = true,
                                            .awaits_stop = true};
    const ProtobufCMessage *output = NULL;
    ATL_TRY(call_method(test, rpc, more, &output, err));
    atl_assert(output != NULL);
    return atl_client_wait_task(&client, ((const Atoll__Task__V1__TaskRef *)output)->upid, options, err);
}

static enum atl_code read_running(struct test *test, bool *ret_running, struct atl_error *err)
{
    const ProtobufCMessage *output = NULL;
    const struct atl_rpc *rpc = test->methods.status;
    enum atl_code code = call_method(test, rpc, NULL, &output, err);
    const char *status =
        code == ATL_OK ? atl_message_text(rpc->output, output, "status", &test->arena) : NULL;
    *ret_running = status != NULL && strcmp(status, "stopped") != 0;
    return code;
}

struct guest_file {
    struct atl_file file;
    struct atl_section *settings;
    struct atl_bus *bus;
};

static const char *describe_guest(struct test *test)
{
    return atl_arena_format(&test->arena, ATL_RESTORE_TEST_MARK " %016" PRIx64, test->vmid,
                            atl_fnv64_text(ATL_FNV64_INIT, test->owner));
}

static const char *setting_of(struct test *test, const struct guest_file *guest, const char *name)
{
    const char *value = atl_message_text(test->methods.file, guest->settings->message, name, &test->arena);
    return value ?: "";
}

/* Errors: ATL_E_ABSENT there is no such guest, or it does not belong to this test. */
static enum atl_code read_guest(struct test *test, struct guest_file *guest, struct atl_error *err)
{
    char folder[COMPUTE_GUEST_PATH_MAX];
    size_t count = 0;
    compute_guest_folder(test->methods.kind, atl_task_node(test->task), folder);
    const char *path = atl_arena_format(&test->arena, "%s%" PRIu32 ".conf", folder, test->vmid);
    ATL_TRY(atl_task_bus(test->task, &guest->bus, err));
    ATL_TRY(atl_store_get_wait(guest->bus, path, &test->arena, &guest->file, err));
    guest->file.path = path;
    test->revision = guest->file.revision;
    if (atl_guest_decode(test->methods.file, guest->file.bytes, guest->file.size, &test->arena,
                         &guest->settings, &count, NULL) == ATL_OK &&
        count > 0 && strstr(setting_of(test, guest, "description"), describe_guest(test)) != NULL)
        return ATL_OK;
    (void)atl_fail(err, ATL_E_ABSENT, NULL, "guest %" PRIu32 " does not belong to this test", test->vmid);
    return ATL_E_ABSENT;
}

/* --- clean-up --- */

static const char *record_path(struct test *test)
{
    return atl_arena_format(&test->arena, RECORDS "/%" PRIu32, atl_task_state_dir(test->task), test->vmid);
}

/* After a kill, the restore or the start may still be running. */
static enum atl_code wait_for_tasks(struct test *test, struct atl_error *err)
{
    const struct atl_upid_filter filter = {.id = atl_arena_format(&test->arena, "%" PRIu32, test->vmid),
                                           .active = true};
    for (;;) {
        ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
        struct atl_task_info *tasks = NULL;
        size_t count = 0;
        size_t total = 0;
        size_t working = 0;
        atl_task_list(test->reader, &filter, &arena, &tasks, &count, &total);
        for (size_t i = 0; i < count; i++) /* a console ends with its guest */
            working += strstr(tasks[i].parts.type, "proxy") == NULL;
        if (working == 0)
            return ATL_OK;
        if (atl_task_stopped(test->task))
            return atl_fail(err, ATL_E_CANCELLED, NULL, "the task was stopped");
        pause_test(test, 5 * POLL_PERIOD);
    }
}

/* The request of a killed worker may not have created its guest yet. */
static bool may_still_appear(struct test *test)
{
    struct stat st;
    return strcmp(test->owner, atl_task_upid(test->task)) != 0 && stat(record_path(test), &st) == 0 &&
           atl_clock_wall_seconds() - st.st_mtime < REQUEST_SECONDS_MAX;
}

static enum atl_code remove_guest(struct test *test, struct atl_error *err)
{
    struct guest_file guest = {0};
    bool running = false;
    test->is_cleaning = true;
    enum atl_code code = wait_for_tasks(test, err);
    if (code == ATL_OK)
        code = read_guest(test, &guest, err);
    bool exists = code != ATL_E_ABSENT;
    if (code == ATL_OK)
        code = read_running(test, &running, err);
    if (code == ATL_OK && running)
        code = run_task(test, test->methods.stop, NULL, err);
    if (code == ATL_OK)
        code = run_task(test, test->methods.remove, NULL, err);
    if (code == ATL_OK)
        atl_task_log(test->task, "removed the temporary guest %" PRIu32, test->vmid);
    if (code != ATL_OK && exists)
        return code;
    if (exists || !may_still_appear(test))
        (void)unlink(record_path(test));
    return ATL_OK;
}

/* Finds the next record without a running task. A record is the kind's first letter and the UPID. */
static bool next_leftover(DIR *folder, struct test *test)
{
    int folder_fd = dirfd(folder);
    const struct atl_fs_read_options options = {.folder_fd = &folder_fd};
    for (const struct dirent *entry; (entry = readdir(folder)) != NULL;) {
        char text[ATL_UPID_MAX + 1];
        struct atl_task_info info = {0};
        if (strchr(entry->d_name, '.') != NULL ||
            atl_fs_read_text(entry->d_name, text, sizeof text, &options, NULL) != ATL_OK || text[0] == '\0' ||
            (atl_task_status(test->reader, text + 1, &info, NULL) == ATL_OK &&
             info.state != ATL_TASK_STOPPED))
            continue;
        test->vmid = (uint32_t)strtoul(entry->d_name, NULL, 10);
        test->methods = methods_of(text[0]);
        test->owner = atl_arena_strdup(&test->arena, text + 1);
        return true;
    }
    return false;
}

bool compute_restore_test_has_leftovers(struct atl_task_reader *reader, const char *state_dir)
{
    struct test test = {.reader = reader};
    DIR *folder = opendir(atl_arena_format(&test.arena, RECORDS, state_dir));
    bool found = folder != NULL && next_leftover(folder, &test);
    if (folder != NULL)
        (void)closedir(folder);
    atl_arena_done(&test.arena);
    return found;
}

enum atl_code compute_restore_test_cleanup(struct atl_task *task, struct atl_error *err)
{
    ATL_CLEANUP(test_done)
    struct test test = {.task = task, .reader = atl_task_reader_new(atl_task_state_dir(task))};
    DIR *folder = opendir(atl_arena_format(&test.arena, RECORDS, atl_task_state_dir(task)));
    enum atl_code code = ATL_OK;
    while (folder != NULL && next_leftover(folder, &test)) {
        struct atl_error cause = {0};
        if (remove_guest(&test, &cause) != ATL_OK)
            code =
                atl_fail(err, cause.code, NULL, "cannot remove guest %" PRIu32 ": %s", test.vmid, cause.text);
    }
    if (folder != NULL)
        (void)closedir(folder);
    return code;
}

/* --- the test --- */

static enum atl_code restore_guest(struct test *test, const Atoll__Backup__V1__TestRestoreRequest *request,
                                   struct atl_error *err)
{
    bool is_vm = test->methods.is_vm;
    const char *record = atl_arena_format(&test->arena, "%c%s", request->kind[0], test->owner);
    const struct atl_fs_replace_options options = {.sync = true, .sync_folder = true};
    enum atl_code code = ATL_E_EXISTS;
    (void)mkdir(atl_arena_format(&test->arena, RECORDS, atl_task_state_dir(test->task)),
                0700); /* may exist */
    for (uint32_t i = 0; i < ATTEMPTS_MAX && code == ATL_E_EXISTS; i++) {
        if (i > 0)
            (void)unlink(record_path(test));
        test->vmid = VMID_FIRST + (atl_fnv32_text(ATL_FNV32_INIT, test->owner) + i) % VMID_COUNT;
        const struct atl_param params[] = {{is_vm ? "archive" : "ostemplate", request->volid},
                                           {"restore", is_vm ? NULL : "1"},
                                           {"storage", request->storage},
                                           {"description", describe_guest(test)},
                                           {"onboot", "0"},
                                           {"protection", "0"},
                                           {NULL, NULL}};
        atl_task_log(test->task, "restoring to the temporary guest %" PRIu32, test->vmid);
        code = atl_fs_replace(record_path(test), record, strlen(record), &options, err);
        if (code == ATL_OK)
            code = run_task(test, test->methods.create, params, err);
    }
    return code;
}

static enum atl_code isolate_guest(struct test *test, struct guest_file *guest, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    ATL_TXN_AT_EXIT struct atl_txn txn;
    atl_txn_init(&txn);
    atl_guest_isolate(test->methods.file, guest->settings, test->vmid, &test->arena);
    atl_guest_encode(test->methods.file, guest->settings, 1, &text);
    const char *whole = atl_guest_identity_write(text.data, ATL_GUEST_IDENTITY_NEW, test->vmid, &test->arena);
    atl_txn_compare(&txn, guest->file.path, guest->file.revision);
    atl_txn_put(&txn, guest->file.path, whole, strlen(whole));
    return atl_txn_send_wait(guest->bus, &txn, 0, &test->revision, err);
}

static enum atl_code watch_guest(struct test *test, bool has_agent, uint32_t timeout_seconds,
                                 struct atl_error *err)
{
    uint32_t seconds = has_agent || timeout_seconds < STAY_UP_SECONDS ? timeout_seconds : STAY_UP_SECONDS;
    atl_ns end = atl_clock_monotonic() + seconds * ATL_SECOND;
    for (bool is_last = false; !is_last;) {
        const ProtobufCMessage *output = NULL;
        bool running = false;
        pause_test(test, ATL_SECOND);
        is_last = atl_clock_monotonic() >= end;
        if (atl_task_stopped(test->task))
            return atl_fail(err, ATL_E_CANCELLED, NULL, "the task was stopped");
        enum atl_code code = read_running(test, &running, err);
        if (code != ATL_OK && (code != ATL_E_UNAVAILABLE || is_last))
            return code;
        if (code == ATL_OK && !running)
            return atl_fail(err, ATL_E_STATE, NULL, "the guest stopped after its start");
        if (has_agent && call_method(test, &atl_rpc_qemu_v1_Qemu_AgentPing, NULL, &output, NULL) == ATL_OK) {
            atl_task_log(test->task, "the guest came up: its agent answers");
            return ATL_OK;
        }
    }
    if (has_agent)
        return atl_fail(err, ATL_E_DEADLINE, NULL, "the guest agent did not answer within %" PRIu32 " s",
                        seconds);
    if (test->methods.is_vm)
        atl_task_warn(test->task,
                      "the VM runs, but without a guest agent the test cannot tell whether it booted");
    else
        atl_task_log(test->task, "the guest came up: its init process has run for %" PRIu32 " s", seconds);
    return ATL_OK;
}

static bool has_guest_agent(const struct test *test, const struct guest_file *guest)
{
    if (!test->methods.is_vm)
        return false;
    const Atoll__Qemu__V1__Config *config = ((const Atoll__Qemu__V1__File *)guest->settings->message)->config;
    return config->agent != NULL && config->agent->enabled;
}

static enum atl_code boot_guest(struct test *test, uint32_t timeout_seconds, struct atl_error *err)
{
    struct guest_file guest = {0};
    ATL_TRY(read_guest(test, &guest, err));
    if (strcmp(setting_of(test, &guest, "template"), "1") == 0) {
        atl_task_log(test->task, "the backup is restored; a template cannot start");
        return ATL_OK;
    }
    ATL_TRY(isolate_guest(test, &guest, err));
    ATL_TRY(run_task(test, test->methods.start, NULL, err));
    atl_task_log(test->task, "started the guest without a network");
    return watch_guest(test, has_guest_agent(test, &guest), timeout_seconds, err);
}

enum atl_code compute_restore_test_task(struct atl_task *task, struct atl_error *err)
{
    ATL_CLEANUP(test_done)
    struct test test = {
        .task = task, .reader = atl_task_reader_new(atl_task_state_dir(task)), .owner = atl_task_upid(task)};
    struct atl_error cause = {0};
    const Atoll__Backup__V1__TestRestoreRequest *request = NULL;
    ATL_TRY(ATL_TASK_SPEC(task, atoll__backup__v1__test_restore_request, &request, err));
    test.methods = methods_of(request->kind[0]);
    enum atl_code code = restore_guest(&test, request, err);
    /* A request without an answer may still create the guest, so the record stays for the agent. */
    if (code == ATL_E_DEADLINE || code == ATL_E_UNAVAILABLE)
        return code;
    if (code == ATL_OK)
        code = boot_guest(&test, request->timeout_seconds, err);
    if (remove_guest(&test, &cause) != ATL_OK)
        atl_task_warn_undone(task, "cannot remove guest %" PRIu32 " yet: %s", test.vmid, cause.text);
    return code;
}
