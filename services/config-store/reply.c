/* Helpers that all RPC handlers of config-store share; config.h declares them. */
#include <stdarg.h>
#include <stdio.h>

#include "atoll/task/v1/common.msg.h"
#include "config.h"
#include "core/tree/datacenter.h"

void config_refuse(struct atl_request *request, enum atl_code code, const char *field, const char *format,
                   ...)
{
    struct atl_error error;
    va_list args;
    va_start(args, format);
    atl_coded_vformat(error.text, sizeof error.text, error.coding, format, args);
    va_end(args);
    (void)atl_fail_as(&error, code, field, error.text, error.coding);
    atl_request_fail(request, &error, NULL);
}

void config_reply_nothing(struct atl_request *request)
{
    auto nothing = pb_task_nothing();
    (void)atl_request_reply(request, &nothing.base);
}

const char *config_text_ahead(const struct config_service *config, const char *path, size_t *ret_size)
{
    const struct config_file *file = config_tree_get(config_store_ahead(config->store), path);
    *ret_size = file != NULL ? file->size : 0;
    return file != NULL ? (const char *)file->bytes : "";
}

const char *config_proxy_variable(const struct config_service *config, struct atl_arena *arena)
{
    size_t size = 0;
    const char *text = config_text_ahead(config, "datacenter.cfg", &size);
    const char *proxy = config_datacenter_read(text, size, arena)->http_proxy;
    return proxy != NULL ? atl_arena_format(arena, "ATOLL_PROXY=%s", proxy) : NULL;
}

bool config_get_subject(struct config_service *config, struct atl_request *request,
                        struct atl_subject *subject)
{
    struct atl_error error;
    (void)config_store_tree(config->store);
    if (atl_authorizer_subject(config->authorizer, atl_request_principal(request), subject, &error) == ATL_OK)
        return true;
    atl_request_fail(request, &error, NULL);
    return false;
}

Atoll__Bus__V1__Revision *config_new_revision(struct atl_arena *arena, uint64_t epoch, uint64_t number)
{
    return atl_revision_new_message(arena, (struct atl_revision){.epoch = epoch, .number = number});
}

bool config_file_has_content(const struct config_service *config, const char *path)
{
    const struct config_file *file = config_tree_get(config_store_tree(config->store), path);
    return file != NULL && file->size > 0;
}
