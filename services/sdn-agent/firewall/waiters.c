/* Holds requests while a load runs, so that each answer describes the rules that are in force. */
#include "firewall/state.h"

constexpr int WAITERS_MAX = 1024;

/* It lives in the arena of its request. */
struct sdn_fw_waiter {
    struct sdn_fw_waiter *next;
    struct sdn_firewall *firewall;
    struct atl_request *request;
    struct sdn_fw_params params;
    sdn_fw_answer_fn *answer;
    bool is_due; /* the running load began after the request came */
};

static struct sdn_fw_waiter **find_link(struct sdn_firewall *firewall, const struct sdn_fw_waiter *waiter)
{
    struct sdn_fw_waiter **link = &firewall->waiters;
    while (*link != waiter)
        link = &(*link)->next;
    return link;
}

static void remove_waiter(const struct sdn_fw_waiter *waiter)
{
    *find_link(waiter->firewall, waiter) = waiter->next;
    waiter->firewall->waiter_count--;
}

/* The request may have stored its change, so the error must not invite a retry. */
static void refuse(struct atl_request *request)
{
    struct atl_error err = {0};
    (void)atl_fail(&err, ATL_E_DEADLINE, NULL, "the node is still loading its firewall rules");
    atl_request_fail(request, &err, NULL);
}

static void on_timeout(struct atl_request *request, bool, void *user)
{
    remove_waiter(user);
    refuse(request);
}

static void run_waiter(const struct sdn_fw_waiter *waiter)
{
    struct atl_request *request = waiter->request;
    struct atl_error error = {0};
    if (waiter->answer(waiter->firewall, request, &waiter->params, &error) != ATL_OK)
        atl_request_fail(request, &error, NULL);
}

void sdn_fw_after_load(struct sdn_firewall *firewall, struct atl_request *request,
                       const struct sdn_fw_params *params, sdn_fw_answer_fn *answer)
{
    struct sdn_fw_waiter *waiter = atl_arena_new(atl_request_arena(request), struct sdn_fw_waiter);
    *waiter =
        (struct sdn_fw_waiter){.firewall = firewall, .request = request, .params = *params, .answer = answer};
    if (!sdn_firewall_is_loading(firewall)) {
        run_waiter(waiter);
        return;
    }
    if (firewall->waiter_count == WAITERS_MAX) {
        refuse(request);
        return;
    }

    *find_link(firewall, NULL) = waiter;
    firewall->waiter_count++;
    atl_request_hold(request, atl_request_remaining(request), on_timeout, waiter);
}

void sdn_fw_waiters_resume_due(struct sdn_firewall *firewall)
{
    while (firewall->waiters != NULL && firewall->waiters->is_due && !sdn_firewall_is_loading(firewall)) {
        const struct sdn_fw_waiter *waiter = firewall->waiters;
        remove_waiter(waiter);
        atl_request_hold(waiter->request, 0, NULL, NULL);
        run_waiter(waiter);
    }
}

void sdn_fw_waiters_resume(struct sdn_firewall *firewall)
{
    for (struct sdn_fw_waiter *waiter = firewall->waiters; waiter != NULL; waiter = waiter->next)
        waiter->is_due = true;
    sdn_fw_waiters_resume_due(firewall);
}

void sdn_fw_waiters_refuse(struct sdn_firewall *firewall)
{
    while (firewall->waiters != NULL)
        on_timeout(firewall->waiters->request, true, firewall->waiters);
}
