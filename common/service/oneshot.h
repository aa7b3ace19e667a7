/*
 * The frame of a service that starts on demand: one process answers one call, or does the work of one task.
 * Its code may block, and an idle node holds none of its libraries. A resident service takes the requests
 * from the bus and runs the program (service/forward.h). The program calls others under that service's name.
 * If it has its own user, it reaches only the tree, and config-store makes its other calls (decision 0053).
 *
 *     methods.h   ATL_ONESHOT_DECLARE(node_v1_NodePackages);
 *     packages.c  ATL_ONESHOT(node_v1_NodePackages_Refresh) = {.work = refresh};
 *     main.c      ATL_ONESHOT_PROGRAM(program, node_agent);
 *
 * The compiler refuses a handler with the wrong input, and the linker a missing or repeated method.
 */
#ifndef ATL_SERVICE_ONESHOT_H
#define ATL_SERVICE_ONESHOT_H

#include "atoll/bus/v1/oneshot.pb-c.h"
#include "task/task.h"
#include "tree/txn.h"
#include "workers.atl.h"

/* One call, or one task. All results live in its arena. */
struct atl_oneshot {
    struct atl_arena *arena;
    const char
        *service; /* the name on the bus: that of the resident service, unless the worker has its own user */
    const char *node;
    const char *run_dir;
    const char *state_dir;
    const Atoll__Bus__V1__OneshotCall *request; /* has the rights of the caller */
    const struct atl_rpc *rpc;
    struct atl_task *task; /* NULL outside of a task */
    struct atl_loop *loop; /* outside of a task: that of the bus, once it is open */

    /* Handlers set these. */
    const ProtobufCMessage *output;    /* NULL: an empty message */
    const char *task_id;               /* NULL: "" */
    const ProtobufCMessage *task_data; /* the task finds it packed in its request; may be NULL */
    const struct atl_rpc *next_method; /* a periodic method that should run soon; may be NULL */
    bool skips_task;                   /* the method has a task, but there is no work */

    /* The rest is private. */
    bool has_own_user;
    Atoll__Bus__V1__OneshotAnswer answer;
    bool lost_race; /* a transaction failed because a file had changed */
    struct atl_bus *bus;
    struct atl_directory *directory;
    bool has_joined;
};

typedef enum atl_code atl_oneshot_fn(struct atl_oneshot *call, const void *input, struct atl_error *err);

struct atl_oneshot_service {
    const struct atl_service *service;
    atl_oneshot_fn *dispatch;
};

struct atl_oneshot_program {
    const struct atl_worker *worker;
    const struct atl_oneshot_service *services;
    size_t service_count;
};

/* Runs the whole program and returns its exit code. */
int atl_oneshot_main(const struct atl_oneshot_program *program, int argc, char **argv);

/* Adds a warning to the answer, or to the log of the task. */
void atl_oneshot_warn(struct atl_oneshot *call, const char *text);

/* --- other services and the tree. These functions block. --- */

/* Returns the program's bus, and opens it at the first use. */
enum atl_code atl_oneshot_bus(struct atl_oneshot *call, struct atl_bus **ret_bus, struct atl_error *err);
/* Returns the resident service's last copy of the directory of nodes. It is empty on a single node. */
const struct atl_directory *atl_oneshot_directory(struct atl_oneshot *call);
/* Lets the bus reach other nodes. Not for tasks, which can always reach them. */
enum atl_code atl_oneshot_join_cluster(struct atl_oneshot *call, struct atl_error *err);
/* Calls a service of this node. ret_output may be NULL. */
enum atl_code atl_oneshot_call(struct atl_oneshot *call, const struct atl_rpc *rpc,
                               const ProtobufCMessage *input, const void **ret_output, struct atl_error *err);
/* Calls a service of any node. */
enum atl_code atl_oneshot_call_node(struct atl_oneshot *call, const char *node, const struct atl_rpc *rpc,
                                    const ProtobufCMessage *input, const void **ret_output,
                                    struct atl_error *err);
struct atl_oneshot_passed {
    const struct atl_rpc *rpc;
    const ProtobufCMessage *input;
    const char *node; /* NULL: this node */
    const char *user; /* or a token; without it and as_root, config-store calls under its own name */
    bool as_root;     /* for a method in the worker's list of that name */
    atl_ns deadline;  /* 0: that of the method */
};
/* Calls through config-store, for a worker with its own user. ret_output may be NULL. */
enum atl_code atl_oneshot_pass(struct atl_oneshot *call, const struct atl_oneshot_passed *passed,
                               struct atl_arena *arena, const ProtobufCMessage **ret_output,
                               struct atl_error *err);
/* Reads a file of the tree. A missing file is empty and has the revision zero. */
enum atl_code atl_oneshot_read(struct atl_oneshot *call, const char *path, struct atl_file *ret_file,
                               struct atl_error *err);
bool atl_oneshot_is_absent(const struct atl_file *file);
/* Returns the files below the prefix, sorted by path. */
enum atl_code atl_oneshot_list(struct atl_oneshot *call, const char *prefix, struct atl_file **ret_files,
                               size_t *ret_count, struct atl_error *err);
/* Replaces a file that must not have changed since it was read. text NULL deletes it. */
void atl_oneshot_put(struct atl_txn *txn, const struct atl_file *file, const char *text);
/* If this fails because a file has changed, the frame runs the method's `answer` again. */
enum atl_code atl_oneshot_commit(struct atl_oneshot *call, const struct atl_txn *txn, struct atl_error *err);
/* Commits one atl_oneshot_put(). */
enum atl_code atl_oneshot_write(struct atl_oneshot *call, const struct atl_file *file, const char *text,
                                struct atl_error *err);
/* Stores the packed message if it differs from the file, and updates `file`. */
enum atl_code atl_oneshot_write_message(struct atl_oneshot *call, struct atl_file *file,
                                        const ProtobufCMessage *message, struct atl_error *err);

/* --- the tables of methods --- */

/*
 * A method has these members, and may leave out each:
 *
 *     answer     enum atl_code fn(struct atl_oneshot *call, const INPUT *in, struct atl_error *err)
 *                Answers the call, or checks it before its task.
 *     work       The function of the task that the method's option `work` names, with the same form.
 *
 * answer_any and work_any take an atl_oneshot_fn, for methods with different inputs.
 */
/* clang-format off */
#define ATL_ONESHOT(method) const struct atl_oneshot_##method atl_oneshot_##method

#define ATL_ONESHOT_DECLARE(service) ATL_METHODS_##service(ATL_ONESHOT_TYPE, service) struct atl_oneshot

/* Defines a struct atl_oneshot_program with all services that the contract gives to the worker. */
#define ATL_ONESHOT_PROGRAM(variable, worker) \
    ATL_SERVICES_##worker(ATL_ONESHOT_DISPATCH) \
    static const struct atl_oneshot_service variable##_services[] = {ATL_SERVICES_##worker(ATL_ONESHOT_SERVICE)}; \
    static const struct atl_oneshot_program variable = {&atl_worker_##worker, variable##_services, \
                                                        ATL_COUNT(variable##_services)}

/* The rest is private. */

#define ATL_ONESHOT_DISPATCH(service) \
    static enum atl_code atl_dispatch_##service(struct atl_oneshot *call, const void *input, struct atl_error *err) \
    { \
        switch (call->rpc->index) { ATL_METHODS_##service(ATL_ONESHOT_CASE, service) } \
        return ATL_E_UNIMPLEMENTED; \
    }

#define ATL_ONESHOT_SERVICE(service) {&atl_svc_##service, atl_dispatch_##service},

#define ATL_ONESHOT_TYPE(service, index, method, input_type) \
    extern const struct atl_oneshot_##service##_##method { \
        enum atl_code (*answer)(struct atl_oneshot *, const input_type *, struct atl_error *); \
        enum atl_code (*work)(struct atl_oneshot *, const input_type *, struct atl_error *); \
        atl_oneshot_fn *answer_any, *work_any; \
    } atl_oneshot_##service##_##method;

#define ATL_ONESHOT_CASE(service, index, method, input_type) \
    case index: \
        return call->task != NULL ? ATL_ONESHOT_RUN(atl_oneshot_##service##_##method, work) \
                                  : ATL_ONESHOT_RUN(atl_oneshot_##service##_##method, answer);

#define ATL_ONESHOT_RUN(entry, member) \
    ((entry).member != NULL ? (entry).member(call, input, err) \
     : (entry).member##_any != NULL ? (entry).member##_any(call, input, err) : ATL_OK)
/* clang-format on */

#endif
