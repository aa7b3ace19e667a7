/* Decides the steps of a rotation of the shared secrets. */
#include "core/cluster/rotation.h"

#include <string.h>

#include "pure/base/array.h"

static const char *const phases[CONFIG_ROTATION_PHASES] = {[CONFIG_ROTATION_DONE] = "done",
                                                           [CONFIG_ROTATION_SPREAD] = "spread",
                                                           [CONFIG_ROTATION_USE] = "use",
                                                           [CONFIG_ROTATION_DROP] = "drop"};

const char *config_rotation_phase_to_text(enum config_rotation_phase phase)
{
    atl_assert(phase < CONFIG_ROTATION_PHASES);
    return phases[phase];
}

static bool has_done(const struct config_rotation_view *view, const struct config_rotation_node *node)
{
    return node->generation == view->rotation.generation && node->phase >= view->rotation.phase;
}

static const struct config_rotation_node *find_node(const struct config_rotation_view *view, const char *name)
{
    return ATL_FIND(view->nodes, view->count, name, name);
}

static bool is_first_online(const struct config_rotation_view *view)
{
    size_t i = 0;
    while (i < view->count && !view->nodes[i].online)
        i++;
    return i < view->count && strcmp(view->nodes[i].name, view->self) == 0;
}

static bool all_have_done(const struct config_rotation_view *view)
{
    for (size_t i = 0; i < view->count; i++)
        if (view->nodes[i].online && !has_done(view, &view->nodes[i]))
            return false;
    return true;
}

/* Returns whether all online nodes before this one have completed the phase. */
static bool is_our_turn(const struct config_rotation_view *view)
{
    for (size_t i = 0; i < view->count && strcmp(view->nodes[i].name, view->self) != 0; i++)
        if (view->nodes[i].online && !has_done(view, &view->nodes[i]))
            return false;
    return true;
}

/*
 * Returns an online node that has the new secrets: their creator, or a node that has reported this
 * generation.
 */
static const char *find_source(const struct config_rotation_view *view)
{
    const struct config_rotation_node *by = find_node(view, view->rotation.by);
    if (by != NULL && by->online)
        return by->name;
    for (size_t i = 0; i < view->count; i++) {
        const struct config_rotation_node *node = &view->nodes[i];
        if (node->online && !node->witness && node->generation == view->rotation.generation &&
            strcmp(node->name, view->self) != 0)
            return node->name;
    }
    return NULL;
}

static struct config_rotation_act get_secrets(const struct config_rotation_view *view)
{
    if (strcmp(view->rotation.by, view->self) == 0 && view->rotation.phase == CONFIG_ROTATION_SPREAD)
        return (struct config_rotation_act){.kind = CONFIG_ROTATE_CREATE};
    const char *node = find_source(view);
    if (node == NULL)
        return (struct config_rotation_act){.kind = CONFIG_ROTATE_NOTHING};
    return (struct config_rotation_act){.kind = CONFIG_ROTATE_FETCH, .node = node};
}

static struct config_rotation_act choose_own_step(const struct config_rotation_view *view,
                                                  const struct config_rotation_node *self)
{
    const struct config_rotation *rotation = &view->rotation;
    if (view->generation == rotation->generation) /* completed, but interrupted before the report */
        return (struct config_rotation_act){.kind = CONFIG_ROTATE_REPORT, .phase = rotation->phase};
    if (!view->prepared)
        return get_secrets(view);
    if (rotation->phase != CONFIG_ROTATION_USE && !is_our_turn(view))
        return (struct config_rotation_act){.kind = CONFIG_ROTATE_NOTHING};
    bool needs_restart = rotation->phase != CONFIG_ROTATION_USE || self->generation != rotation->generation;
    return (struct config_rotation_act){
        .kind = CONFIG_ROTATE_APPLY, .phase = rotation->phase, .needs_restart = needs_restart};
}

struct config_rotation_act config_rotation_next(const struct config_rotation_view *view)
{
    static const struct config_rotation_act nothing = {.kind = CONFIG_ROTATE_NOTHING};
    static const struct config_rotation_act take_over = {.kind = CONFIG_ROTATE_TAKE_OVER};
    const struct config_rotation *rotation = &view->rotation;
    const struct config_rotation_node *self = find_node(view, view->self);
    if (self == NULL)
        return nothing;
    if (rotation->phase == CONFIG_ROTATION_DONE && view->generation < rotation->generation)
        return (struct config_rotation_act){.kind = CONFIG_ROTATE_CATCH_UP};
    if (rotation->phase == CONFIG_ROTATION_DONE)
        return nothing;
    const struct config_rotation_node *by = find_node(view, rotation->by);
    if (rotation->phase == CONFIG_ROTATION_SPREAD && (by == NULL || !by->online))
        return is_first_online(view) ? take_over : nothing;
    if (!has_done(view, self))
        return choose_own_step(view, self);
    if (!is_first_online(view) || !all_have_done(view))
        return nothing;
    return (struct config_rotation_act){
        .kind = CONFIG_ROTATE_ADVANCE,
        .phase = rotation->phase == CONFIG_ROTATION_DROP ? CONFIG_ROTATION_DONE : rotation->phase + 1};
}

bool config_rotation_is_witness_turn(const struct config_rotation_view *view)
{
    for (size_t i = 0; i < view->count; i++)
        if (!view->nodes[i].witness && view->nodes[i].online && !has_done(view, &view->nodes[i]))
            return false;
    return true;
}

bool config_rotation_is_settled(enum config_rotation_phase phase)
{
    return phase != CONFIG_ROTATION_SPREAD;
}

bool config_holds_ca_key(const struct config_corosync *conf, const char *node)
{
    for (size_t i = 0; i < conf->count && i < CONFIG_CA_KEY_HOLDERS; i++)
        if (strcmp(conf->nodes[i].name, node) == 0)
            return true;
    return false;
}

bool config_renewal_due(int64_t not_before, int64_t not_after, int64_t now)
{
    return now < not_before || now >= not_after - (not_after - not_before) / 3;
}

void config_bundle(const char *first, const char *rest, struct atl_buf *out)
{
    atl_buf_text(out, first);
    const char *again = first[0] != '\0' ? strstr(rest, first) : NULL;
    if (again == NULL) {
        atl_buf_text(out, rest);
        return;
    }
    atl_buf_add(out, rest, (size_t)(again - rest));
    atl_buf_text(out, again + strlen(first));
}
