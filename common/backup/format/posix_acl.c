/* Converts between the rules of an ACL and the value of its extended attribute. */
#include "backup/format/posix_acl.h"

#include <stdlib.h>

#include "backup/format/pxar_records.h"
#include "pure/base/array.h"

constexpr int VERSION = 2;
constexpr int HEADER_SIZE = 4;
constexpr int RULE_SIZE = 8;

void atl_posix_acl_add(struct atl_posix_acl *acl, enum atl_posix_acl_tag tag, uint64_t permissions,
                       uint64_t id, struct atl_arena *arena)
{
    bool has_id = tag == ATL_POSIX_ACL_USER || tag == ATL_POSIX_ACL_GROUP;
    ATL_APPEND(arena, acl->rules, acl->count, &acl->capacity,
               (struct atl_posix_acl_rule){.tag = tag,
                                           .permissions = permissions & 7,
                                           .id = has_id && id < UINT32_MAX ? (uint32_t)id : UINT32_MAX});
}

const struct atl_posix_acl_rule *atl_posix_acl_find(const struct atl_posix_acl *acl,
                                                    enum atl_posix_acl_tag tag)
{
    for (size_t i = 0; i < acl->count; i++)
        if (acl->rules[i].tag == (uint32_t)tag)
            return &acl->rules[i];
    return NULL;
}

bool atl_posix_acl_decode(const struct atl_pxar_xattr *xattr, struct atl_arena *arena,
                          struct atl_posix_acl *ret_acl)
{
    struct atl_posix_acl acl = {0};
    if (xattr->size % RULE_SIZE != HEADER_SIZE || pxar_get(xattr->value, HEADER_SIZE) != VERSION)
        return false;
    for (size_t at = HEADER_SIZE; at < xattr->size; at += RULE_SIZE) {
        const uint8_t *rule = xattr->value + at;
        uint64_t tag = pxar_get(rule, 2);
        if (tag == 0 || tag > ATL_POSIX_ACL_OTHER || (tag & (tag - 1)) != 0)
            return false;
        atl_posix_acl_add(&acl, (enum atl_posix_acl_tag)tag, pxar_get(rule + 2, 2), pxar_get(rule + 4, 4),
                          arena);
    }
    *ret_acl = acl;
    return true;
}

static int compare_rules(const void *left, const void *right)
{
    const struct atl_posix_acl_rule *a = left;
    const struct atl_posix_acl_rule *b = right;
    if (a->tag != b->tag)
        return a->tag < b->tag ? -1 : 1;
    return ATL_COMPARE(a->id, b->id);
}

struct atl_pxar_xattr atl_posix_acl_encode(struct atl_posix_acl *acl, const char *name,
                                           struct atl_arena *arena)
{
    size_t size = HEADER_SIZE + acl->count * RULE_SIZE;
    uint8_t *value = atl_arena_alloc(arena, size);
    atl_assert(acl->rules != NULL);
    qsort(acl->rules, acl->count, sizeof *acl->rules, compare_rules);
    pxar_set(value, VERSION, HEADER_SIZE);
    for (size_t i = 0; i < acl->count; i++) {
        uint8_t *rule = value + HEADER_SIZE + i * RULE_SIZE;
        pxar_set(rule, acl->rules[i].tag, 2);
        pxar_set(rule + 2, acl->rules[i].permissions, 2);
        pxar_set(rule + 4, acl->rules[i].id, 4);
    }
    return (struct atl_pxar_xattr){.name = name, .value = value, .size = size};
}
