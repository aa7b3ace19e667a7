/* The mail recipients of a backup report; see mail.h. */
#include "core/jobs/mail.h"

#include <string.h>

#include "atoll/backup/v1/vzdump.msg.h"

static bool is_address(const char *text)
{
    static const char allowed[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_+~.@-";
    return text != NULL && text[0] != '\0' && strlen(text) <= 254 && text[strspn(text, allowed)] == '\0';
}

void backup_mail_address(Atoll__Backup__V1__RunSpec *spec, const struct atl_acl *acl, struct atl_arena *arena)
{
    const Atoll__Backup__V1__VzdumpOptions *options = spec->settings->options;
    const char *mode = options->notification_mode ?: "auto";
    bool to_targets = strcmp(mode, "notification-system") == 0;
    const struct atl_list names = atl_list_from_text(to_targets ? NULL : options->mailto, arena);
    size_t capacity = 0;
    for (size_t i = 0; i < names.count; i++) {
        const struct atl_user *user = atl_acl_user(acl, names.items[i]);
        const char *address = user != NULL ? user->email : names.items[i];
        if (is_address(address))
            pb_backup_run_spec_add_recipient(spec, arena, &capacity, address);
        else
            pb_backup_run_spec_add_warning(
                spec, arena, NULL,
                atl_arena_format(arena, "mailto: %s has no email address", names.items[i]));
    }
    pb_backup_run_spec_set_mail_success(
        spec, spec->n_recipient > 0 &&
                  (options->mailnotification == NULL || strcmp(options->mailnotification, "always") == 0));
    pb_backup_run_spec_set_notifies(spec, spec->n_recipient == 0 && strcmp(mode, "legacy-sendmail") != 0);
}

char *backup_mail_title(bool is_test, const char *node, const char *result, struct atl_arena *arena)
{
    if (is_test)
        return atl_arena_format(arena, "Test restore status (%.200s): test %s", node, result);
    return atl_arena_format(arena, "vzdump backup status (%.200s): backup %s", node, result);
}
