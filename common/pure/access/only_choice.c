/* The only pool and the only network of a tenant; see only_choice.h. */
#include "pure/access/only_choice.h"

#include <string.h>

#include "pure/base/number.h"
#include "pure/base/text.h"

static bool lies_inside(const char *path, const char *outer)
{
    const char *rest = atl_text_after(path, outer);
    return rest != NULL && (rest[0] == '\0' || rest[0] == '/');
}

const char *atl_subject_only_pool(struct atl_subject *subject)
{
    ATL_ARENA_AT_EXIT struct atl_arena scratch = {0};
    const atl_privs allocate = atl_priv_from_text("VM.Allocate");
    const char *found = NULL;
    for (size_t i = 0; i < subject->acl->pool_count; i++) { /* a pool comes before the pools inside it */
        const char *id = subject->acl->pools[i].id;
        if ((found != NULL && lies_inside(id, found)) ||
            !atl_subject_may(subject, atl_arena_format(&scratch, "/pool/%s", id), allocate, 0))
            continue;
        if (found != NULL)
            return NULL;
        found = id;
    }
    return found;
}

static bool accepts_pool_right(const struct atl_perm *perm)
{
    bool accepts = atl_text_is(perm->path, "/pool/{pool}");
    for (size_t i = 0; perm->or_ != NULL && perm->or_[i] != NULL; i++)
        accepts = accepts || accepts_pool_right(perm->or_[i]);
    for (size_t i = 0; perm->and_ != NULL && perm->and_[i] != NULL; i++)
        accepts = accepts || accepts_pool_right(perm->and_[i]);
    return accepts;
}

enum atl_code atl_perm_check_with_pool(const struct atl_rpc *rpc, ProtobufCMessage *input,
                                       struct atl_subject *subject, struct atl_arena *arena,
                                       struct atl_error *err)
{
    const enum atl_code code = atl_perm_check(rpc->perm, rpc->input, input, subject, arena, err);
    if (code != ATL_E_DENIED || rpc->perm == NULL || !accepts_pool_right(rpc->perm))
        return code;
    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field_by_name(input->descriptor, "pool");
    atl_assert(field != NULL && field->type == PROTOBUF_C_TYPE_STRING);
    char **pool = (void *)((char *)input + field->offset);
    const char *only = *pool == NULL ? atl_subject_only_pool(subject) : NULL;
    if (only == NULL)
        return code;
    *pool = atl_arena_strdup(arena, only);
    if (atl_perm_check(rpc->perm, rpc->input, input, subject, arena, NULL) == ATL_OK)
        return ATL_OK;
    *pool = NULL;
    return code;
}

struct atl_network_choice atl_subject_only_network(struct atl_subject *subject, struct atl_arena *arena)
{
    const atl_privs use = atl_priv_from_text("SDN.Use");
    const char *found = NULL;
    for (size_t i = 0; i < subject->acl->rule_count; i++) { /* a bridge comes before its VLANs */
        const char *path = subject->acl->rules[i].path;
        const char *zone = atl_text_after(path, "/sdn/zones/");
        if (zone == NULL || strchr(zone, '/') == NULL || (found != NULL && lies_inside(path, found)) ||
            !atl_subject_may(subject, path, use, 0))
            continue;
        if (found != NULL)
            return (struct atl_network_choice){0};
        found = path;
    }
    if (found == NULL)
        return (struct atl_network_choice){0};
    const char *bridge = strchr(atl_text_after(found, "/sdn/zones/"), '/') + 1;
    const char *tag = strchr(bridge, '/');
    uint64_t vlan = 0;
    if (tag != NULL && (!atl_uint_from_text(tag + 1, &vlan) || vlan > UINT16_MAX))
        return (struct atl_network_choice){0};
    return (struct atl_network_choice){atl_arena_strndup(arena, bridge, strcspn(bridge, "/")),
                                       (uint32_t)vlan};
}
