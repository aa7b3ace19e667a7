/* The I/O side of the command line: transports, local input and output. */
#ifndef CLI_H
#define CLI_H

#include "atoll/storage/v1/upload.pb-c.h"
#include "core/core.h"
#include "core/forms.h"

/* A console session that termproxy has opened. Everything is borrowed. */
struct cli_session {
    const struct atl_rpc *rpc; /* termproxy, and its parameters */
    const struct atl_param *params;
    size_t count;
    const char *port;
    const char *ticket;
};

/* The connection to such a session. */
struct cli_channel {
    void *self;
    int fd;       /* for poll() */
    bool blocked; /* input waits until fd is writable */
    /*
     * Sends the start of `input` and removes it there, and appends to `output`, without blocking.
     * Errors: ATL_E_CANCELLED the session has ended; ATL_E_UNAVAILABLE the connection broke.
     */
    enum atl_code (*exchange)(void *self, struct atl_buf *input, struct atl_buf *output, bool *ret_blocked,
                              struct atl_error *err);
    void (*close)(void *self);
};

/* Sends a call to its service: over the bus as root on a node, or through REST. */
struct cli_transport {
    void *self;
    bool polls_tasks; /* a wait would hold one of the few calls that a site gets */
    /* Appends the answer's data as JSON. Errors: those of the service; errors lists invalid parameters. */
    enum atl_code (*call)(void *self, const struct atl_rpc *rpc, const struct atl_param *params, size_t count,
                          struct atl_buf *ret_json, struct atl_errors *errors, struct atl_error *err);
    void (*close)(void *self);
    /* Returns this machine's node name, or NULL if unknown. The REST transport leaves the pointer NULL. */
    const char *(*own_node)(void *self);
    enum atl_code (*attach)(void *self, const struct cli_session *session, struct cli_channel *ret_channel,
                            struct atl_error *err);
};

/* Opens the transport that the options and the environment select. Errors: see the next two functions. */
enum atl_code cli_open(struct cli_args *args, struct cli_transport *ret_transport, struct atl_error *err);
/* Errors: ATL_E_UNAVAILABLE config-store is not running; ATL_E_DENIED the user is not root. */
enum atl_code cli_local_open(const struct cli_args *args, struct cli_transport *ret_transport,
                             struct atl_error *err);
/* Errors: ATL_E_UNAUTHENTICATED no token was given. The first call opens the connection. */
enum atl_code cli_remote_open(const struct cli_args *args, struct cli_transport *ret_transport,
                              struct atl_error *err);
/* The transport for --site without --host. Errors: those of cli_local_open(). */
enum atl_code cli_site_open(const struct cli_args *args, struct cli_transport *ret_transport,
                            struct atl_error *err);
/* Sends a message over a transport of cli_local_open(), with root's assertion. */
enum atl_code cli_local_call_as_root(const struct cli_transport *transport, const struct atl_rpc *rpc,
                                     const ProtobufCMessage *input, struct atl_arena *arena,
                                     const ProtobufCMessage **ret_output, struct atl_error *err);
struct cli_http_status {
    long status;
    const char *error_codes; /* the header Atoll-Error, or NULL */
};
/* Appends the data of a REST answer, or returns its failure. body may be NULL. */
enum atl_code cli_remote_read_answer(const char *body, struct cli_http_status http, struct atl_buf *ret_json,
                                     struct atl_errors *errors, struct atl_error *err);
/* True if the command is for another machine: with --host or --site. */
bool cli_is_remote(const struct cli_args *args);
/* For `atoll apply`: replaces the path by the Compose file, and adds what lies beside it. Ignores other
 * commands. */
enum atl_code cli_compose_read(struct cli_args *args, const struct cli_transport *transport,
                               struct atl_arena *arena, struct atl_errors *errors, struct atl_error *err);
/* Gives a new fleet from an image the user's public key, as a launch does. */
enum atl_code cli_fleet_add_key(struct cli_args *args, const struct cli_transport *transport,
                                struct atl_arena *arena, struct atl_error *err);
/* On a terminal, asks for the confirmation of `atoll recovery recover`, and adds it to the parameters. */
enum atl_code cli_recovery_confirm(struct cli_args *args, const struct cli_transport *transport,
                                   struct atl_arena *arena, struct atl_error *err);

/* Prints a warning to standard error, only once even if several calls return it. */
void cli_warn(const char *text);
void cli_hide_warnings(void);

/* Appends a local file, or standard input for "-". Errors: ATL_E_INVALID unreadable or larger than 8 MiB. */
enum atl_code cli_input_read(const char *path, struct atl_buf *out, struct atl_error *err);
/* Asks on the terminal. Errors: ATL_E_CANCELLED the answer is not yes. */
enum atl_code cli_ask(const char *question, struct atl_error *err);
/* Returns the name that messages use for such a path. */
const char *cli_input_name(const char *path);
/* Replaces "-" and "@FILE" in secrets, SSH keys and text options with the content. Errors: ATL_E_INVALID. */
enum atl_code cli_params_read(struct cli_args *args, struct atl_arena *arena, struct atl_error *err);
/* Reads --token-file or ATOLL_TOKEN. Free the token with free(). Errors: ATL_E_UNAUTHENTICATED. */
enum atl_code cli_token_read(const struct cli_args *args, char **ret_token, struct atl_error *err);

/* Calls a method that needs no user, over a separate connection. The output lives in the arena. */
enum atl_code cli_local_send(const struct cli_args *args, const struct atl_rpc *rpc,
                             const ProtobufCMessage *input, struct atl_arena *arena,
                             const ProtobufCMessage **ret_output, struct atl_error *err);

/* `atoll store show`, `put` and `edit`, which work with local files. */
bool cli_store_handles(const struct cli_args *args);
enum atl_code cli_store_run(const struct cli_args *args, struct atl_arena *arena, struct atl_errors *errors,
                            struct atl_error *err);

/* Fills in the run and state folders from the environment, unless options name them. */
void cli_find_folders(struct cli_args *args);
const char *cli_state_dir(const struct cli_args *args, struct atl_arena *arena);

/* Returns the path of another program of Atoll: beside this one in a build, and in libexec in an
 * installation. */
const char *cli_helper_path(const char *name, struct atl_arena *arena);

/* `atoll doctor`. Needs no service. Returns the exit code. */
int cli_doctor_run(struct cli_args *args, struct atl_arena *arena);
void cli_print_cluster_warnings(const struct cli_transport *transport);
/* Prints the steps of an upgrade until it ends. Errors: ATL_E_STATE it has stopped. */
enum atl_code cli_follow_upgrade(const struct cli_transport *transport, struct atl_error *err);

/* Before `atoll cluster prove`: prints the plan, and asks on a terminal. Errors: ATL_E_STATE;
 * ATL_E_CANCELLED. */
enum atl_code cli_proof_confirm(const struct cli_args *args, const struct cli_transport *transport,
                                struct atl_arena *arena, struct atl_errors *errors, struct atl_error *err);

/* `atoll node journal` as text. With --follow it prints new entries until an error occurs. */
bool cli_journal_handles(const struct cli_args *args);
enum atl_code cli_journal_run(struct cli_args *args, const struct cli_transport *transport,
                              struct atl_arena *arena, struct atl_errors *errors, struct atl_error *err);

/* `atoll events --follow`: prints events until an error occurs. It may reopen the transport. */
bool cli_events_handles(const struct cli_args *args);
enum atl_code cli_events_follow(struct cli_args *args, struct cli_transport *transport,
                                struct atl_errors *errors, struct atl_error *err);
/* Calls `atoll events authorize` with --load-cert or --save-cert. A refused call leaves no file. */
enum atl_code cli_certificate_authorize(struct cli_args *args, const struct cli_transport *transport,
                                        struct atl_arena *arena, struct atl_buf *ret_json,
                                        struct atl_errors *errors, struct atl_error *err);
/* The commands that connect this terminal to a console. */
bool cli_console_handles(const struct cli_args *args);
enum atl_code cli_console_run(struct cli_args *args, const struct cli_transport *transport,
                              struct atl_arena *arena, struct atl_errors *errors, struct atl_error *err);

/* Blocks SIGWINCH and the signals that end a command, and returns a signalfd for them. */
int cli_terminal_signals_open(void);
/* Connects to the session that the command's method has answered with, and appends the login to `unsent`. */
enum atl_code cli_console_attach(const struct cli_args *args, const struct cli_transport *transport,
                                 const char *json, struct cli_channel *ret_channel, struct atl_buf *unsent,
                                 struct atl_error *err);

/* Both transports write the answer of such a method to standard output, and return no JSON. */
bool cli_is_download(const struct atl_rpc *rpc);
/* Connects to the offer of the reply and copies the bytes. Errors: ATL_E_IO. */
enum atl_code cli_download_copy(const ProtobufCMessage *reply, struct atl_error *err);

/* Adds the parameter `node` if the method needs it and it is missing. Expands a short task id. */
enum atl_code cli_node_add(struct cli_args *args, const struct cli_transport *transport,
                           struct atl_arena *arena, struct atl_error *err);

/* Adds `offline` to each row of a JSON list if its `node` is not online. */
void cli_mark_offline(const struct cli_transport *transport, struct atl_buf *json);

/* Returns true if the command lists all nodes' guests because no node was given. */
bool cli_lists_all_nodes(const struct cli_args *args);
/*
 * Merges the lists of all nodes and adds `node` to each row. The rows of an unreachable node come from
 * /cluster/resources.
 */
enum atl_code cli_call_all_nodes(const struct cli_args *args, const struct cli_transport *transport,
                                 struct atl_buf *ret_json, struct atl_error *err);

/* guests.c. Replaces the names of guests by their ids, and chooses the command for the guest's kind. */
enum atl_code cli_names_resolve(struct cli_args *args, const struct cli_transport *transport,
                                struct atl_arena *arena, struct atl_error *err);
/* Runs a command for each of its guests, and reports each result. Returns the exit code of the first failure.
 */
int cli_batch_run(struct cli_args *args, const struct cli_commands *commands,
                  const struct cli_transport *transport, struct atl_arena *arena);

/* After a rollback on a terminal, tells how to start the guest if it is stopped. */
void cli_print_if_stopped(const struct cli_args *args, const struct cli_transport *transport,
                          const struct cli_commands *commands, struct atl_arena *arena);
/* Prints the confirmation and the pending changes. The command has succeeded, so errors are ignored. */
void cli_print_confirmation(const struct cli_args *args, const struct cli_transport *transport,
                            const struct cli_commands *commands, const char *json);

/* bin.c. If the task has put something into the bin, shows the command that brings it back on a terminal. */
void cli_bin_print_undo(const struct cli_args *args, const struct cli_transport *transport, const char *upid);

/* Returns the task id if the answer is a single string, otherwise NULL. */
char *cli_upid_of(struct atl_arena *arena, const char *json);
/* Like cli_task_follow(), but prints only the warnings, to standard error. */
enum atl_code cli_task_wait(const struct cli_transport *transport, const char *upid, struct atl_error *err);
/* Prints the log of a task until the task ends. Errors: ATL_E_UNKNOWN it failed; err has the reason. */
enum atl_code cli_task_follow(const struct cli_transport *transport, const char *upid, struct atl_error *err);

/* Like cli_task_follow(), but gives each line to fn. */
typedef void cli_line_fn(const char *line, void *user);
enum atl_code cli_task_read(const struct cli_transport *transport, const char *upid, cli_line_fn *fn,
                            void *user, struct atl_error *err);

/* Prints a line of a task's log if it is a warning. */
void cli_warn_of_line(const char *line, void *user);

/* A local file to upload. The parameter `filename` is its path; its base name becomes the volume name. */
struct cli_file {
    const char *path; /* path and name are borrowed from the parameters */
    const char *name;
    uint64_t size;
    int fd; /* -1: none */
};
/* Errors: ATL_E_INVALID for the parameter `filename`. */
enum atl_code cli_file_open(const struct atl_param *params, size_t count, struct cli_file *ret_file,
                            struct atl_error *err);
void cli_file_close(struct cli_file *file);
/* Shows the progress if standard error is a terminal. */
void cli_file_progress(const struct cli_file *file, uint64_t sent);
/* Sends the file over the offered socket and waits for the agent's confirmation. Errors: the agent's. */
enum atl_code cli_file_send(const struct cli_file *file, const Atoll__Storage__V1__UploadOffer *offer,
                            struct atl_error *err);

/* Returns the value of a key in a JSON object, copied to the arena; NULL if the key is missing. */
const char *cli_json_text(const char *json, const char *key, struct atl_arena *arena);

/*
 * `qm importdisk`: creates a disk from an image and adds it to the guest as unusedN, or as the drive given
 * with --target-disk. cli_link_finish() has added the parameter.
 */
enum atl_code cli_import_disk(struct cli_args *args, const struct cli_transport *transport,
                              struct atl_arena *arena, struct atl_error *err);
/* `qm import` and `qm importovf`: add the settings and disks of the machine to the parameters. */
enum atl_code cli_import_machine(struct cli_args *args, const struct cli_transport *transport,
                                 struct atl_arena *arena, struct atl_error *err);

/* `qm guest exec`: runs a program in a VM, waits as the options say, and prints the result. */
enum atl_code cli_exec_run(struct cli_args *args, const struct cli_transport *transport,
                           struct atl_arena *arena, struct atl_errors *errors, struct atl_error *err);

/* `atoll vm launch` and `atoll ct launch`. */
enum atl_code cli_launch_run(struct cli_args *args, const struct cli_transport *transport,
                             struct atl_arena *arena, struct atl_errors *errors, struct atl_error *err);

/* Before `atoll ceph setup` on a terminal, asks whether the plan is right. Errors: ATL_E_CANCELLED it is not.
 */
enum atl_code cli_ceph_confirm(struct cli_args *args, const struct cli_transport *transport,
                               struct atl_arena *arena, struct atl_errors *errors, struct atl_error *err);

/* Errors: ATL_E_IO, also if the file exists. */
enum atl_code cli_write_corosync_key(const char *path, struct atl_error *err);

/* The import from Proxmox VE and the export, which use local files and print reports. */
bool cli_pve_handles(const struct cli_args *args);
enum atl_code cli_pve_run(struct cli_args *args, const struct cli_transport *transport,
                          struct atl_arena *arena, struct atl_errors *errors, struct atl_error *err);

/* `qm wait`, and `qm monitor` with its commands on standard input. */
enum atl_code cli_vm_wait(struct cli_args *args, const struct cli_transport *transport,
                          struct atl_arena *arena, struct atl_errors *errors, struct atl_error *err);
enum atl_code cli_vm_monitor(struct cli_args *args, const struct cli_transport *transport,
                             struct atl_arena *arena, struct atl_errors *errors, struct atl_error *err);

/* The commands of proto/atoll/local/v1, which only root on the node can run. */
bool cli_root_handles(const struct cli_args *args);
enum atl_code cli_root_run(struct cli_args *args, const struct cli_transport *transport,
                           struct atl_arena *arena, struct atl_errors *errors, struct atl_error *err);
/*
 * Returns the bus transport, which the caller closes. With ATOLL_HOST, that host must list this machine with
 * the same certificate: otherwise an id would name a guest of another cluster. Errors: ATL_E_INVALID.
 */
enum atl_code cli_root_open(const struct cli_args *args, const struct cli_transport *transport,
                            struct cli_transport *ret_local, struct atl_error *err);
/* For `pvesm path` of a volume that does not exist. Returns false if this node cannot answer. */
bool cli_root_find_path(const struct cli_args *args, const struct cli_transport *transport,
                        struct atl_buf *ret_json);

/* `pvesm export` and `pvesm import`. */
bool cli_volume_handles(const struct atl_rpc *rpc);
enum atl_code cli_volume_run(const struct cli_args *args, const struct cli_transport *local,
                             struct atl_arena *arena, struct atl_errors *errors, struct atl_error *err);

/*
 * Opens the folder /proc/PID of the container's init, or returns -1 after an error. `entrance` is the JSON
 * answer of Exec, Push or Pull.
 */
int cli_container_open_init(const struct cli_args *args, const char *entrance, struct atl_arena *arena,
                            struct atl_error *err);
/* Replaces this process by the program in the container. Returns only after a failure. */
enum atl_code cli_container_exec(const struct cli_args *args, const char *entrance, struct atl_arena *arena,
                                 struct atl_error *err);
/* The same for root's shell. Returns ATL_OK if the container does not run on this machine. */
enum atl_code cli_container_run_shell(const struct cli_args *args, const struct cli_transport *local,
                                      struct atl_arena *arena, struct atl_error *err);
/* `atoll ct push` and `atoll ct pull`. */
enum atl_code cli_container_copy(const struct cli_args *args, const char *entrance, struct atl_arena *arena,
                                 struct atl_error *err);

/*
 * Prepares a backup to standard output, or a restore from standard input or a relative path, and adjusts the
 * parameters. Does nothing for other commands. Call cli_backup_end() in any case.
 */
enum atl_code cli_backup_begin(struct cli_args *args, struct atl_arena *arena, struct atl_error *err);
/* Removes the temporary files. Returns `code`, the command's result, unless the archive was not written. */
enum atl_code cli_backup_end(enum atl_code code, struct atl_error *err);

/*
 * Prints the completions of the last word, including ids and names that the node returns within half a
 * second. argv[0] is the program name. Returns the exit code.
 */
int cli_complete_and_print(const struct cli_commands *commands, int argc, const char *const *argv,
                           struct atl_arena *arena);

/* Connects, runs the parsed command and prints the result. Returns the exit code. */
int cli_run(struct cli_args *args, const struct cli_commands *commands, struct atl_arena *arena);
/* Returns the columns of standard output, or 0 if it is no terminal. */
size_t cli_terminal_width(void);
struct cli_table_options cli_terminal_options(void);
/* Table output is for people, so it also gets confirmation messages. */
bool cli_wants_table(const struct cli_args *args);
/* True for a position of a new firewall rule that the REST API would ignore without the prefix "at:". */
bool cli_is_new_position(const struct atl_rpc *rpc, const struct atl_param *param);
/* Prints the JSON data of an answer in the format that the options select. */
enum atl_code cli_print_answer(const struct cli_args *args, const char *json, struct atl_error *err);
/* From now on, cli_report_error() prints and exits as that link does. args is borrowed. */
void cli_report_as_link(const struct cli_args *args);
/* From now on, a hint has this id in place of VMID. It is borrowed. */
void cli_report_for_guest(const char *vmid);
/* Prints an error, its invalid parameters and a hint to standard error. Returns the exit code. */
int cli_report_error(const struct atl_error *err, const struct atl_errors *errors);

/* Like cli_task_follow(), without the line of the result. Beside JSON or YAML, the log goes to standard
 * error. */
enum atl_code cli_links_follow(const struct cli_args *args, const struct cli_transport *transport,
                               const char *upid, struct atl_error *err);
/* Prints the lines that scripts expect after a successful command of a link. */
void cli_links_print_outcome(const struct cli_args *args, const struct cli_transport *transport);
int cli_links_report_error(const struct cli_args *args, const struct atl_error *err,
                           const struct atl_errors *errors);

/* `atoll completion bash` and `atoll completion man FOLDER`. Both return the exit code. */
int cli_print_completion_script(void);
int cli_write_man_pages(const struct cli_commands *commands, const char *folder);

/* Prints the answer to --preview (preview.c). Errors: ATL_E_STATE the real call would be refused. */
enum atl_code cli_preview_print(const struct cli_args *args, const char *json, struct atl_error *err);
/*
 * Adds the digest of the command's preview, so that the call does only what it would do now. identity: that
 * of the guest that the user has selected, or NULL. Errors: ATL_E_CONFLICT another guest has its id.
 */
enum atl_code cli_preview_bind(struct cli_args *args, const struct cli_transport *transport,
                               const char *identity, struct atl_arena *arena, struct atl_error *err);
/* Returns only those errors. */
enum atl_code cli_preview_check(const char *json, struct atl_error *err);

/* --- applications (application.c, input.c) --- */

bool cli_log_handles(const struct cli_args *args);
enum atl_code cli_log_run(struct cli_args *args, const struct cli_transport *transport,
                          struct atl_arena *arena, struct atl_errors *errors, struct atl_error *err);
/* Reduces a list of guests to the outdated applications. Warns of each that it cannot check, and counts
 * those. */
size_t cli_keep_outdated(const struct cli_transport *transport, struct atl_buf *json);
/* Joins all --env-file and --env into one parameter. In `atoll set`, they then change only their variables.
 */
enum atl_code cli_variables_read(struct cli_args *args, struct atl_arena *arena, struct atl_error *err);

#endif
