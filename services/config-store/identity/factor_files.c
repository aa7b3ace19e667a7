/* The files in priv/tfa/, and the settings that apply to them. */
#include "identity/factor_files.h"

#include <string.h>

#include "identity/helper.h"

Atoll__Access__V1__StoredFactors *config_factors_load(const struct config_service *config,
                                                      const struct atl_acl *acl, const char *user,
                                                      struct atl_arena *arena)
{
    const struct atl_user *entry = atl_acl_user(acl, user);
    size_t size = 0;
    const char *text = entry != NULL && entry->keys[0] != '\0'
                           ? config_text_ahead(config, config_factors_path(user, arena), &size)
                           : "";
    return config_factors_read(text, size, arena);
}

void config_factors_store(struct config_edit *edit, const char *user,
                          const Atoll__Access__V1__StoredFactors *factors)
{
    const char *path = config_factors_path(user, atl_request_arena(edit->request));
    if (factors == NULL || factors->n_factor == 0) {
        config_edit_delete(edit, path);
        return;
    }
    struct atl_buf text = {0};
    config_factors_write(factors, &text);
    config_edit_file(edit, path, &text);
}

const char *config_factor_of_realm(const struct config_service *config, const char *user,
                                   struct atl_arena *arena)
{
    const struct atl_objects realms = config_current_realms(config, arena);
    const Atoll__Access__V1__Realm *realm = config_realms_find(&realms, strrchr(user, '@') + 1);
    return realm != NULL ? realm->settings->tfa : NULL;
}

enum atl_code config_ceremony_load(const struct config_service *config, struct config_ceremony *ceremony,
                                   struct atl_arena *arena, struct atl_error *err)
{
    size_t size = 0;
    const char *text = config_text_ahead(config, "datacenter.cfg", &size);
    return config_ceremony_init(ceremony, text, size, arena, err);
}
