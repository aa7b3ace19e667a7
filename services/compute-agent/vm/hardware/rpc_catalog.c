/* Methods that list and change mappings and custom CPU models. */
#include <stdlib.h>
#include <string.h>

#include "atoll/hardware/v1/hardware.msg.h"
#include "atoll/mapping/v1/mapping.msg.h"
#include "atoll/task/v1/common.msg.h"
#include "bus/handlers.h"
#include "pure/base/text.h"
#include "tree/collection.h"
#include "vm/hardware/hardware.h"
#include "vm/hardware/host.h"
#include "vm/vm.h"

/* Reads the kind from a text that starts with its name. */
static enum compute_catalog_kind kind_of_name(const char *name)
{
    for (unsigned int kind = 0; kind < COMPUTE_CPU_MODELS; kind++)
        if (strncmp(name, compute_catalog_type(kind)->name, 3) == 0)
            return kind;
    return COMPUTE_CPU_MODELS;
}

static enum compute_catalog_kind kind_of_request(const struct atl_request *request)
{
    static const char prefix[] = "/cluster/mapping/";
    const char *path = atl_request_rpc(request)->path;
    return atl_text_begins(path, prefix) ? kind_of_name(path + strlen(prefix)) : COMPUTE_CPU_MODELS;
}

static const struct atl_file *find_file(const struct compute_agent *compute, enum compute_catalog_kind kind)
{
    return atl_tree_cache_get(compute->tree_cache, compute_catalog_type(kind)->path);
}

struct compute_catalog compute_catalog_load(const struct compute_agent *compute,
                                            enum compute_catalog_kind kind, struct atl_arena *arena)
{
    const struct atl_file *file = find_file(compute, kind);
    return compute_catalog_read(kind, file != NULL ? file->bytes : "", arena);
}

static char *digest_of(const struct compute_agent *compute, enum compute_catalog_kind kind,
                       struct atl_arena *arena)
{
    const struct atl_file *file = find_file(compute, kind);
    char *digest = atl_arena_alloc(arena, ATL_DIGEST_SIZE);
    atl_digest(file != NULL ? file->bytes : "", file != NULL ? file->size : 0, digest);
    return digest;
}

bool compute_catalog_may_see(const struct compute_agent *compute, struct atl_request *request,
                             enum compute_catalog_kind kind, const char *id)
{
    static const char *const any[] = {"Mapping.Audit", "Mapping.Use", "Mapping.Modify", NULL};
    const char *path =
        atl_arena_format(atl_request_arena(request), "/mapping/%s/%s", compute_catalog_type(kind)->name, id);
    return atl_authorizer_require(compute->authorizer, atl_request_principal(request), path, any, NULL) ==
           ATL_OK;
}

/* --- changes --- */

static enum atl_code build_change(struct atl_request *request, const ProtobufCMessage *input,
                                  struct atl_txn *txn, void *user, struct atl_errors *errors,
                                  struct atl_error *err)
{
    const struct compute_hardware *hardware = user;
    struct atl_arena *arena = atl_request_arena(request);
    enum compute_catalog_kind kind = kind_of_request(request);
    struct compute_catalog catalog = compute_catalog_load(hardware->compute, kind, arena);
    struct atl_param *params = NULL;
    size_t count = 0;
    enum atl_code code = ATL_OK;
    atl_params_encode(atl_request_rpc(request)->input, input, arena, &params, &count);
    for (size_t i = 0; i < count; i++)
        if (strcmp(params[i].name, "digest") == 0)
            code = atl_digest_check(digest_of(hardware->compute, kind, arena), params[i].value, err);
    if (code == ATL_OK)
        code = compute_catalog_change(&catalog, atl_request_rpc(request)->verb, params, count, err);
    if (code == ATL_E_INVALID)
        atl_errors_add_as(errors, err->field, err->text, err->coding);
    if (code != ATL_OK)
        return code;
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    const char *path = compute_catalog_type(kind)->path;
    compute_catalog_write(&catalog, &text);
    (void)atl_txn_depend(txn, hardware->compute->tree_cache, path);
    atl_txn_put(txn, path, text.data, text.length);
    return ATL_OK;
}

void compute_catalog_edit(struct compute_hardware *hardware, struct atl_request *request,
                          const ProtobufCMessage *input)
{
    const struct atl_edit edit = {.request = request,
                                  .input = input,
                                  .output = &pb_task_nothing_new(atl_request_arena(request))->base,
                                  .make = build_change,
                                  .user = hardware};
    atl_edit_begin(hardware->edits, &edit);
}

static void change_entry(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    compute_catalog_edit(user, request, input);
}

/* --- comparison with the hardware --- */

/* A folder may be on a file system that hangs, so a thread does the work. */
struct check_op {
    struct compute_job job; /* must be first: callbacks cast the job */
    struct atl_request *request;
    struct compute_catalog catalog;
    /* clang-format off */
    struct {
        const struct compute_place *items;
        size_t count;
    } *places; /* of each entry; parsed in the loop, because the codec is not thread-safe */
    /* clang-format on */
    Atoll__Mapping__V1__CheckReply reply;
    Atoll__Mapping__V1__ListReply *list; /* NULL: the request is Check */
    struct atl_arena arena;
};

static void add_result(struct check_op *op, const char *id, const char *severity, const char *text)
{
    auto result = pb_mapping_check_result_new(&op->arena);
    pb_mapping_check_result_set_id(result, id);
    result->problem = pb_mapping_problem_new(&op->arena);
    pb_mapping_problem_set_severity(result->problem, severity);
    pb_mapping_problem_copy_message(result->problem, &op->arena, text);
    pb_mapping_check_reply_add_entry(&op->reply, &op->arena, NULL, result);
}

static void run_check(struct compute_job *job, const struct compute_driver *, void *)
{
    struct check_op *op = (struct check_op *)job;
    for (size_t i = 0; i < op->catalog.count; i++) {
        const struct compute_catalog_entry *entry = &op->catalog.entries[i];
        size_t count = op->places[i].count;
        const struct compute_place *places = op->places[i].items;
        if (count == 0)
            add_result(op, entry->id, "warning", "the mapping has no entry for this node");
        for (size_t k = 0; k < count; k++) {
            struct atl_error error = {0};
            const char *found = NULL;
            if (compute_host_find_place(op->catalog.kind, &places[k], &op->arena, &found, &error) != ATL_OK)
                add_result(op, entry->id, "error", error.text);
        }
    }
}

static void reply_checked_list(struct atl_request *request, Atoll__Mapping__V1__ListReply *list,
                               const Atoll__Mapping__V1__CheckReply *checks)
{
    struct atl_arena *arena = atl_request_arena(request);
    for (size_t i = 0; i < checks->n_entry; i++) {
        for (size_t k = 0; k < list->n_entry; k++) {
            if (strcmp(list->entry[k]->id, checks->entry[i]->id) != 0)
                continue;
            if (kind_of_request(request) == COMPUTE_USB)
                pb_mapping_mapping_add_error(list->entry[k], arena, NULL, checks->entry[i]->problem);
            else
                pb_mapping_mapping_add_checks(list->entry[k], arena, NULL, checks->entry[i]->problem);
        }
    }
    (void)atl_request_reply(request, &list->base);
}

static void free_check(struct compute_job *job)
{
    struct check_op *op = (struct check_op *)job;
    atl_arena_done(&op->arena);
    free(op);
}

static void on_checked(struct compute_job *job)
{
    struct check_op *op = (struct check_op *)job;
    if (job->code != ATL_OK)
        atl_request_fail(op->request, &job->error, NULL);
    else if (op->list != NULL)
        reply_checked_list(op->request, op->list, &op->reply);
    else
        (void)atl_request_reply(op->request, &op->reply.base);
    free_check(job);
}

static void begin_check(const struct compute_hardware *hardware, struct atl_request *request,
                        enum compute_catalog_kind kind, Atoll__Mapping__V1__ListReply *list)
{
    struct check_op *op = atl_new0(struct check_op);
    /* No guest has these ids. They limit the checks to one thread for each kind. */
    op->job =
        (struct compute_job){.run = run_check, .done = on_checked, .drop = free_check, .guest = 1 + kind};
    op->request = request;
    op->catalog = compute_catalog_load(hardware->compute, kind, &op->arena);
    op->places = atl_arena_alloc(&op->arena, (op->catalog.count + 1) * sizeof *op->places);
    for (size_t i = 0; i < op->catalog.count; i++)
        op->places[i].items = compute_catalog_places(&op->catalog, &op->catalog.entries[i],
                                                     hardware->compute->options.node, &op->places[i].count);
    op->reply = pb_mapping_check_reply();
    op->list = list;
    struct atl_error error = {0};
    if (compute_hypervisor_call(hardware->hypervisor, &op->job, &error) != ATL_OK) {
        free_check(&op->job);
        atl_request_fail(request, &error, NULL);
    }
}

static void check_mappings(struct compute_hardware *hardware, struct atl_request *request,
                           const Atoll__Mapping__V1__CheckRequest *in)
{
    begin_check(hardware, request, kind_of_name(in->type), NULL);
}

struct remote_check { /* lives in the arena of the request */
    struct atl_request *request;
    Atoll__Mapping__V1__ListReply *list;
};

static void on_remote_check(const struct atl_reply *reply, void *user)
{
    const struct remote_check *check = user;
    if (reply->code == ATL_OK)
        reply_checked_list(check->request, check->list,
                           (const Atoll__Mapping__V1__CheckReply *)reply->output);
    else
        atl_request_fail(check->request, &reply->error, NULL);
}

/* --- mappings --- */

static Atoll__Mapping__V1__Mapping *build_mapping(const struct compute_catalog *catalog,
                                                  const struct compute_catalog_entry *entry, char *digest)
{
    auto mapping = pb_mapping_mapping_new(catalog->arena);
    size_t capacity = 0;
    compute_catalog_fill(catalog, entry, &atl_msg_mapping_v1_Mapping, &mapping->base);
    pb_mapping_mapping_set_id(mapping, entry->id);
    pb_mapping_mapping_set_type(mapping, compute_catalog_type(catalog->kind)->name);
    mapping->digest = digest;
    for (size_t i = 0; i < entry->count; i++)
        if (strcmp(entry->params[i].name, "map") == 0)
            pb_mapping_mapping_add_map(mapping, catalog->arena, &capacity, entry->params[i].value);
    return mapping;
}

/* `code: true`: lists only the mappings on which the user has a Mapping privilege. */
static void list_mappings(struct compute_hardware *hardware, struct atl_request *request,
                          const Atoll__Mapping__V1__ListRequest *in)
{
    const char *node = in->check_node;
    struct atl_arena *arena = atl_request_arena(request);
    const struct compute_catalog catalog =
        compute_catalog_load(hardware->compute, kind_of_request(request), arena);
    auto list = pb_mapping_list_reply_new(arena);
    char *digest = digest_of(hardware->compute, catalog.kind, arena);
    size_t capacity = 0;
    for (size_t i = 0; i < catalog.count; i++)
        if (compute_catalog_may_see(hardware->compute, request, catalog.kind, catalog.entries[i].id))
            pb_mapping_list_reply_add_entry(list, arena, &capacity,
                                            build_mapping(&catalog, &catalog.entries[i], digest));
    if (node == NULL || list->n_entry == 0) {
        (void)atl_request_reply(request, &list->base);
    } else if (strcmp(node, hardware->compute->options.node) == 0 || strcmp(node, "localhost") == 0) {
        begin_check(hardware, request, catalog.kind, list);
    } else {
        auto call = pb_mapping_check_request();
        struct remote_check *check = atl_arena_new(arena, struct remote_check);
        *check = (struct remote_check){request, list};
        pb_mapping_check_request_set_type(&call, compute_catalog_type(catalog.kind)->name);
        (void)atl_bus_call(hardware->compute->bus, &atl_rpc_mapping_v1_Mappings_Check, &call.base,
                           &(const struct atl_call_options){.node = node, .deadline = 10 * ATL_SECOND},
                           on_remote_check, check);
    }
}

/* --- CPU models --- */

static Atoll__Hardware__V1__CpuModel *build_model(const struct compute_catalog *catalog,
                                                  const struct compute_catalog_entry *entry, char *digest)
{
    auto model = pb_hardware_cpu_model_new(catalog->arena);
    compute_catalog_fill(catalog, entry, &atl_msg_hardware_v1_CpuModel, &model->base);
    model->cputype = atl_arena_format(catalog->arena, "custom-%s", entry->id);
    model->digest = digest;
    return model;
}

/* `code: true`: lists only the models on which the user has a Mapping privilege. */
static void list_models(struct compute_hardware *hardware, struct atl_request *request,
                        const Atoll__Hardware__V1__EmptyRequest *)
{
    struct atl_arena *arena = atl_request_arena(request);
    const struct compute_catalog catalog = compute_catalog_load(hardware->compute, COMPUTE_CPU_MODELS, arena);
    auto list = pb_hardware_cpu_models_reply();
    char *digest = digest_of(hardware->compute, catalog.kind, arena);
    size_t capacity = 0;
    for (size_t i = 0; i < catalog.count; i++)
        if (compute_catalog_may_see(hardware->compute, request, catalog.kind, catalog.entries[i].id))
            pb_hardware_cpu_models_reply_add_entry(&list, arena, &capacity,
                                                   build_model(&catalog, &catalog.entries[i], digest));
    (void)atl_request_reply(request, &list.base);
}

/* --- both --- */

static void get_entry(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    const struct compute_hardware *hardware = user;
    struct atl_arena *arena = atl_request_arena(request);
    const struct compute_catalog catalog =
        compute_catalog_load(hardware->compute, kind_of_request(request), arena);
    bool is_model = catalog.kind == COMPUTE_CPU_MODELS;
    const char *name = is_model ? ((const Atoll__Hardware__V1__CpuModelRequest *)input)->cputype
                                : ((const Atoll__Mapping__V1__IdRequest *)input)->id;
    struct atl_error error = {0};
    const struct compute_catalog_entry *entry = compute_catalog_find(&catalog, name, &error);
    char *digest = digest_of(hardware->compute, catalog.kind, arena);
    if (entry == NULL)
        atl_request_fail(request, &error, NULL);
    else if (is_model)
        (void)atl_request_reply(request, &build_model(&catalog, entry, digest)->base);
    else
        (void)atl_request_reply(request, &build_mapping(&catalog, entry, digest)->base);
}

ATL_HANDLERS(mapping_v1_Mappings, struct compute_hardware, .Check = check_mappings, .ListPci = list_mappings,
             .GetPci_any = get_entry, .CreatePci_any = change_entry, .UpdatePci_any = change_entry,
             .DeletePci_any = change_entry, .ListUsb = list_mappings, .GetUsb_any = get_entry,
             .CreateUsb_any = change_entry, .UpdateUsb_any = change_entry, .DeleteUsb_any = change_entry,
             .ListDir = list_mappings, .GetDir_any = get_entry, .CreateDir_any = change_entry,
             .UpdateDir_any = change_entry, .DeleteDir_any = change_entry);

ATL_HANDLERS(hardware_v1_CpuModels, struct compute_hardware, .List = list_models, .Get_any = get_entry,
             .Create_any = compute_capabilities_edit_model, .Update_any = compute_capabilities_edit_model,
             .Delete_any = change_entry);

struct compute_hardware *compute_hardware_open(struct compute_agent *compute,
                                               struct compute_hypervisor *hypervisor)
{
    struct compute_hardware *hardware = atl_new0(struct compute_hardware);
    hardware->compute = compute;
    hardware->hypervisor = hypervisor;
    hardware->edits = atl_edits_new(compute->bus, compute->tree_cache);
    ATL_SERVE(compute->bus, mapping_v1_Mappings, hardware);
    ATL_SERVE(compute->bus, hardware_v1_CpuModels, hardware);
    compute_capabilities_serve(hardware);
    return hardware;
}

void compute_hardware_on_batch(struct compute_hardware *hardware)
{
    if (hardware != NULL)
        atl_edits_on_cache_update(hardware->edits);
}

void compute_hardware_close(struct compute_hardware **hardware)
{
    if (*hardware == NULL)
        return;
    atl_edits_free(&(*hardware)->edits);
    for (size_t i = 0; i < ATL_COUNT((*hardware)->help); i++)
        free((*hardware)->help[i]);
    free(*hardware);
    *hardware = NULL;
}
