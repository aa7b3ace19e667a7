/* The warnings about files that agents push to the status view. */
#include <stdlib.h>

#include "core/view/status_internal.h"

constexpr int WARNINGS_MAX = 8; /* for each agent of each node */

void config_status_set_warnings(struct config_sender *sender, const Atoll__Store__V1__PushRequest *push)
{
    sender->warning_count = push->n_warning < WARNINGS_MAX ? push->n_warning : WARNINGS_MAX;
    if (sender->warning_count > 0 && sender->warnings == NULL)
        sender->warnings = atl_alloc0(WARNINGS_MAX * sizeof *sender->warnings);
    for (size_t i = 0; i < sender->warning_count; i++) {
        struct config_agent_warning *kept = &sender->warnings[i];
        (void)atl_copy(kept->text, sizeof kept->text, push->warning[i]->text);
        (void)atl_copy(kept->acl_path, sizeof kept->acl_path, push->warning[i]->acl_path);
        (void)atl_copy(kept->privilege, sizeof kept->privilege, push->warning[i]->privilege);
    }
}

void config_status_each_warning(const struct config_status *status, struct atl_subject *subject,
                                void (*fn)(const char *text, void *user), void *user)
{
    for (size_t i = 0; i < status->sender_count; i++) {
        const struct config_sender *sender = &status->senders[i];
        for (size_t k = 0; k < sender->warning_count && !sender->stale; k++) {
            const struct config_agent_warning *warning = &sender->warnings[k];
            atl_privs needed = atl_priv_from_text(warning->privilege);
            if (needed != 0 && atl_subject_may(subject, warning->acl_path, needed, 0))
                fn(warning->text, user);
        }
    }
}
