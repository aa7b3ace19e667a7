/* The steps with which a member of a fleet enters and leaves its cluster. */
#include "atoll/qemu/v1/qemu.msg.h"
#include "kubernetes/cluster.h"
#include "pure/base/text.h"
#include "task/wait.h"

constexpr int KEYS_MAX = 24 * 1024;
constexpr int AGENT_LIMIT_S = 1800;

struct node_job {
    struct fleet_kube kube;
    const struct fleet_member *self;
    struct atl_file keys;
    bool is_control;
    bool is_first; /* the cluster does not exist without this node */
};

static enum atl_code open_node(struct fleet_job *job, struct node_job *node, struct atl_error *err)
{
    const char *name = job->settings->part_of ?: "";
    *node = (struct node_job){.kube = {.call = job->call, .job = job}, .self = &job->member};
    ATL_TRY(fleet_kube_open(&node->kube, name, err));
    ATL_TRY(atl_oneshot_read(job->call, fleet_kube_keys_path(name, job->call->arena), &node->keys, err));
    node->is_control = fleet_kube_is_control(&node->kube, node->self);
    node->is_first = node->is_control && node->keys.size == 0;
    for (size_t i = 0; i < node->kube.member_count; i++)
        node->is_first &= !fleet_kube_has_joined(node->kube.members[i]);
    return ATL_OK;
}

/* --- entering --- */

/* Gives the first boot the proxy, because cloud-init installs the guest agent before any step can run. */
static enum atl_code set_first_proxy(struct fleet_job *job, const char *proxy, struct atl_error *err)
{
    if (proxy == NULL)
        return ATL_OK;
    return atl_guest_configure(fleet_client(job->owner), fleet_guest_ref(&job->member.guest),
                               (struct atl_guest_settings){.vm_new_ciproxy = proxy}, NULL, err);
}

static enum atl_code configure_node(struct fleet_job *job, struct atl_error *err)
{
    struct node_job node;
    ATL_TRY(open_node(job, &node, err));
    ATL_TRY(fleet_kube_pin_address(&node.kube, &job->member.guest, err));
    ATL_TRY(set_first_proxy(job, node.kube.proxy, err));

    /* The pod network derives its MTU from the interface, which thus takes that of the vnet. */
    const struct atl_client *owner = fleet_client(job->owner);
    const struct atl_guest_ref guest = fleet_guest_ref(&job->member.guest);
    ATL_TRY(atl_guest_read_config(owner, guest, &job->config, err));
    auto net = pb_qemu_net();
    if (job->config.settings.vm_net0 != NULL)
        net = *job->config.settings.vm_net0;
    const struct atl_guest_settings settings = {
        .has_onboot = true, .onboot = true, .vm_net0 = net.has_mtu ? NULL : &net};
    pb_qemu_net_set_mtu(&net, 1);
    return atl_guest_configure(owner, guest, settings, NULL, err);
}

static enum atl_code await_agent(struct fleet_job *job, struct atl_error *err)
{
    struct atl_wait wait =
        atl_wait_begin((job->settings->policy->ready_timeout ?: AGENT_LIMIT_S) * ATL_SECOND, 2 * ATL_SECOND);
    do {
        FLEET_SCOPE(job->call);
        atl_task_progress(job->call->task, 0.5, "waiting for cloud-init to install the guest agent");
        struct fleet_guest guest = job->member.guest;
        fleet_guest_observe(job->call, job->member.record, &guest, NULL);
        if (guest.presence != FLEET_PRESENT || !guest.is_running)
            return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "the guest has stopped, or its host is silent");
        const enum atl_code code = fleet_agent_ping(job->owner, &guest, err);
        if (code == ATL_OK || code == ATL_E_DENIED)
            return code;
        ATL_TRY(fleet_job_check(job, err));
    } while (atl_wait_pause(&wait));
    return atl_fail(err, ATL_E_STATE, NULL,
                    "the guest agent did not start; check that the network reaches Debian's packages");
}

static enum atl_code save_keys(struct node_job *node, struct atl_error *err)
{
    const char *keys = "";
    if (!node->is_control || node->keys.size > 0)
        return ATL_OK;
    ATL_TRY(FLEET_KUBE_RUN(&node->kube, err, "keys", "reading the keys", .in = node->kube.speaker,
                           .ret_output = &keys));
    if (keys[0] == '\0' || strlen(keys) > KEYS_MAX)
        return atl_fail(err, ATL_E_STATE, NULL, "the control node gave no usable keys");
    ATL_TRY(atl_oneshot_write(node->kube.call, &node->keys, keys, err));
    return atl_oneshot_read(node->kube.call, node->keys.path, &node->keys, err);
}

static enum atl_code enter_cluster(struct node_job *node, struct atl_error *err)
{
    struct fleet_kube *kube = &node->kube;
    const char *invitation = "";
    if (node->is_first)
        return FLEET_KUBE_RUN(kube, err, "init", "kubeadm init", .in = node->self, .done = 0.65);

    ATL_TRY(fleet_kube_survey(kube, err));
    ATL_TRY(save_keys(node, err));
    ATL_TRY(FLEET_KUBE_RUN(kube, err, "invite", "creating a join token", .in = kube->speaker,
                           .about = node->self, .ret_output = &invitation));
    const char *keys =
        node->is_control ? atl_arena_strndup(kube->call->arena, node->keys.bytes, node->keys.size) : "";
    return FLEET_KUBE_RUN(kube, err, "join", "kubeadm join", .in = node->self, .done = 0.65,
                          .variables = FLEET_KUBE_VARIABLES({"INVITATION", invitation}, {"KEYS", keys}));
}

static enum atl_code connect_pods(struct node_job *node, struct atl_error *err)
{
    struct fleet_kube *kube = &node->kube;
    if (node->is_control)
        kube->speaker = node->self;
    if (atl_text_is(kube->cluster->pod_network, "none"))
        return ATL_OK;
    ATL_TRY(
        FLEET_KUBE_RUN(kube, err, "network", "setting up the pod network", .in = node->self, .done = 0.7));
    if (kube->speaker == NULL)
        ATL_TRY(fleet_kube_survey(kube, err));
    return FLEET_KUBE_RUN(kube, err, "await", "waiting for Ready", .in = kube->speaker, .about = node->self,
                          .done = 0.75);
}

/* The keys come last. Until then, the successor of a failed first node begins anew. */
static enum atl_code prepare_node(struct fleet_job *job, struct atl_error *err)
{
    struct node_job node;
    const char *state = "";
    ATL_TRY(await_agent(job, err));
    ATL_TRY(open_node(job, &node, err));
    ATL_TRY(fleet_kube_grant(&node.kube, "/vms/", fleet_format_integer(job->call, job->member.record->vmid),
                             err));
    ATL_TRY(
        FLEET_KUBE_RUN(&node.kube, err, "packages", "installing containerd", .in = node.self, .done = 0.55));
    ATL_TRY(FLEET_KUBE_RUN(&node.kube, err, "install", "installing Kubernetes", .in = node.self, .done = 0.6,
                           .ret_output = &state));
    if (!atl_text_is(state, "joined\n"))
        ATL_TRY(enter_cluster(&node, err));
    ATL_TRY(connect_pods(&node, err));
    return save_keys(&node, err);
}

/* --- leaving --- */

/* etcd refuses to give up a member that its quorum needs. */
static enum atl_code leave_cluster(struct fleet_job *job, bool drains, struct atl_error *err)
{
    struct node_job node;
    if (job->is_deleting || job->member.record->stage < FLEET_CONFIGURED)
        return ATL_OK;
    ATL_TRY(open_node(job, &node, err));
    if (node.is_first)
        return ATL_OK;

    struct fleet_kube *kube = &node.kube;
    ATL_TRY(fleet_kube_survey(kube, err));
    const Atoll__Kubernetes__V1__NodeHealth *health = fleet_kube_health_of(kube, node.self);
    if (drains && health != NULL && health->is_ready && node.self->guest.is_running)
        ATL_TRY(FLEET_KUBE_RUN(kube, err, "drain", "moving the pods away", .in = kube->speaker,
                               .about = node.self, .done = 0.75));
    /* Kubernetes gives the volumes of a deleted node to others, so a worker must have stopped by then. */
    if (drains && !node.is_control)
        return ATL_OK;
    return FLEET_KUBE_RUN(kube, err, "forget", "leaving the cluster", .in = kube->speaker, .about = node.self,
                          .done = 0.75);
}

static enum atl_code drain_node(struct fleet_job *job, struct atl_error *err)
{
    struct atl_error cause = {0};
    ATL_TRY(leave_cluster(job, true, err));
    const struct atl_client *owner = fleet_client(job->owner);
    const struct atl_guest_ref guest = fleet_guest_ref(&job->member.guest);
    ATL_TRY(atl_guest_read_config(owner, guest, &job->config, err));
    const char *drives = fleet_kube_foreign_drives(job->config.vm, guest.vmid, job->call->arena);
    if (drives == NULL)
        return ATL_OK;
    atl_task_log(job->call->task, "detaching %s", drives);
    /* A dead guest releases no drive. Its deletion spares these volumes, too. */
    if (atl_guest_configure(owner, guest, (struct atl_guest_settings){0}, drives, &cause) != ATL_OK)
        atl_oneshot_warn(job->call, cause.text);
    return ATL_OK;
}

static enum atl_code forget_node(struct fleet_job *job, struct atl_error *err)
{
    return leave_cluster(job, false, err);
}

/* --- the plan --- */

/* Workers wait for the first control node, and all nodes wait for the upgrade of the control nodes. */
static void shape_fleet(struct fleet_inventory *inventory, struct fleet *fleet)
{
    const char *name = fleet->settings->part_of ?: "";
    const struct atl_file *file = atl_tree_cache_get(inventory->cache, FLEET_KUBE_FILE);
    struct atl_objects clusters = {.collection = &fleet_kube_collection, .arena = fleet->arena};
    struct atl_section *section = NULL;
    struct fleet control;
    fleet->is_serial = atl_text_is(fleet->settings->fleet, name);
    fleet->is_apart = fleet->is_serial && inventory->node_count >= fleet->wanted;
    fleet->is_held = true;
    if (file == NULL || atl_objects_read(&clusters, file->bytes, file->size, NULL) != ATL_OK ||
        atl_objects_require(&clusters, name, &section, NULL) != ATL_OK) {
        fleet->problem = "its cluster has no complete section in " FLEET_KUBE_FILE;
        return;
    }

    const Atoll__Kubernetes__V1__Cluster *cluster = (const void *)section->message;
    if (!atl_text_is(cluster->upgrade_to ?: cluster->version, cluster->version) ||
        fleet_load(inventory, name, &control, NULL) != ATL_OK)
        return;
    fleet->is_held = !fleet->is_serial;
    for (size_t i = 0; i < control.members.count; i++)
        fleet->is_held &=
            control.members.items[i]->record->is_base || !fleet_kube_has_joined(control.members.items[i]);
}

const struct fleet_kind fleet_kube_kind = {
    .type = "kubernetes",
    .configure = configure_node,
    .prepare = prepare_node,
    .drain = drain_node,
    .forget = forget_node,
    .shape = shape_fleet,
    .inspect = fleet_kube_inspect,
};
