/* The rules that a configuration must obey before a node applies it. */
#ifndef SDN_CORE_ZONES_CHECK_H
#define SDN_CORE_ZONES_CHECK_H

#include "core/zones/config.h"

/*
 * Checks one section: its values, the settings of its type, and the objects that it names.
 * Errors: ATL_E_INVALID with the setting at fault; ATL_E_UNIMPLEMENTED.
 */
enum atl_code sdn_section_check(const struct sdn_config *config, enum sdn_config_file file,
                                const struct atl_section *section, struct atl_error *err);

/*
 * Checks all sections, and that no two of them claim the same tag, network or node. The error names the
 * section, and with `names_lines` also the file, the line and the setting.
 */
enum atl_code sdn_config_check(const struct sdn_config *config, bool names_lines, struct atl_error *err);

/* --- idle.c --- */

/* Returns a warning for each setting of a valid section that has no effect, followed by NULL. */
const char *const *sdn_section_idle_settings(const struct sdn_config *config, enum sdn_config_file file,
                                             const struct atl_section *section, struct atl_arena *arena);

/* --- references.c --- */

/* A setting that names an object of another file. For SDN_ROUTE_RULES, it names a whole route map. */
struct sdn_reference {
    const char *setting;
    enum sdn_config_file file;
    const char *name;
};
/* Returns the references of a section. The entry after the last one has no name. */
const struct sdn_reference *sdn_section_references(enum sdn_config_file file,
                                                   const struct atl_section *section,
                                                   struct atl_arena *arena);
bool sdn_reference_holds(const struct sdn_config *config, const struct sdn_reference *reference);
/* Returns the sections that name this object, as "vnet a, vnet b", or NULL if there are none. */
const char *sdn_config_users(const struct sdn_config *config, enum sdn_config_file file, const char *name,
                             struct atl_arena *arena);

/* --- claims.c --- */

/* Two sections that exclude each other. `section` is the later one. */
struct sdn_clash {
    enum sdn_config_file file;
    const struct atl_section *section;
    const char *setting;
    const char *text;
};
/* Every section must have passed sdn_section_check(). */
bool sdn_config_find_clash(const struct sdn_config *config, struct atl_arena *arena,
                           struct sdn_clash *ret_clash);

/* --- route_words.c --- */

enum sdn_route_value { SDN_NO_VALUE, SDN_NUMBER, SDN_IPV4, SDN_IPV6, SDN_IP, SDN_PREFIX_LIST, SDN_WORD };
/* A key of `match` or `set` in a route map. */
struct sdn_route_word {
    const char *key;
    const char *command; /* its words in FRR */
    enum sdn_route_value value;
    const char *words; /* further values that are valid, or NULL */
};
/* Returns NULL for an unknown key. */
const struct sdn_route_word *sdn_route_word(bool is_match, const char *key);
/* Returns NULL if the value, which may be NULL, suits the key. Otherwise describes the expected value. */
const char *sdn_route_value_fault(const struct sdn_route_word *word, const char *value);

#endif
