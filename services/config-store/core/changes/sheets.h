/*
 * What the readers of the files share. A reader writes the old and the new settings of each object on a
 * sheet, and compare.c makes an entry of each sheet with a difference.
 */
#ifndef CONFIG_CORE_CHANGES_SHEETS_H
#define CONFIG_CORE_CHANGES_SHEETS_H

#include "core/changes/compare.h"
#include "core/changes/kinds.h"
#include "pure/access/acl.h"
#include "pure/base/map.h"
#include "pure/config/firewall_file.h"

/* The key of lines that Atoll does not understand. A mistyped password may be among them. */
#define CONFIG_OTHER_LINES "other lines"
/* Ends the value of a permission that holds only on its own path. */
#define CONFIG_NOT_PROPAGATED "without propagation"

struct config_value {
    struct atl_text_list {
        const char **items;
        size_t count;
        size_t capacity;
    } lines[CONFIG_SIDES]; /* a repeated key has several */
    bool is_secret;

    /* Of a firewall rule. */
    bool is_rule;
    bool has_moved;
    uint32_t position[CONFIG_SIDES];
    const char *follows;
};

struct config_sheet {
    const char *object;
    const char *part;          /* NULL: the object's own settings */
    struct atl_map values;     /* of struct config_value */
    bool exists[CONFIG_SIDES]; /* the readers of the files that define the object or part set this */
    bool is_brief;             /* a snapshot: its creation and removal do not list its settings */
    const char *vnet;
    struct atl_list lost_volumes;
    struct atl_arena *arena;
};

struct config_sheets {
    struct atl_map by_name;
    struct atl_arena *arena;
};

/* Finds or adds a sheet. All these functions borrow their texts. */
struct config_sheet *config_sheet_of(struct config_sheets *sheets, const char *object, const char *part);
struct config_value *config_sheet_put(struct config_sheet *sheet, enum config_side side, const char *key,
                                      const char *text);
/* Notes that a file has changed, without its content. */
void config_sheet_put_file(struct config_sheet *sheet, const char *key,
                           const struct config_changed_file *file);

/* Decodes both versions. A missing file and one that is not text give "". */
void config_texts_of(const struct config_changed_file *file, char *ret_texts[CONFIG_SIDES],
                     struct atl_arena *arena);
/*
 * Cuts off the equal records at the start and at the end of both texts, so that a change of a large file
 * costs little. is_start gets the start of a line, and says whether a record begins there.
 */
void config_texts_trim(char *texts[CONFIG_SIDES], bool (*is_start)(const char *line, const void *user),
                       const void *user);

/* The readers. Each returns false for a file that is not its own. */
bool config_read_guest(struct config_sheets *sheets, const struct config_changed_file *file);
bool config_read_settings(struct config_sheets *sheets, const struct config_changed_file *file);
bool config_read_sections(struct config_sheets *sheets, const struct config_changed_file *file);
bool config_read_plain_lines(struct config_sheets *sheets, const struct config_changed_file *file);
bool config_read_accounts(struct config_sheets *sheets, const struct config_changed_file *file);
bool config_read_secrets(struct config_sheets *sheets, const struct config_changed_file *file);
/* The entries of the bin, and the mark of a complete undo. */
bool config_read_bin(struct config_sheets *sheets, const struct config_changed_file *file);
bool config_read_firewall(struct config_sheets *sheets, const struct config_changed_file *file);

/* Returns the rule as a line of a file, without its id. */
const char *config_rule_line(const struct atl_fw_entry *rule, struct atl_arena *arena);
/* Returns the volume in the value of a guest's setting if the guest owns it, otherwise NULL. */
const char *config_own_volume(const struct atl_message *table, const char *key, const char *value,
                              uint32_t vmid, struct atl_arena *arena);

/* conceal.c: returns whether a setting of this name is secret, although its proto may not say so. */
bool config_is_secret_key(const char *key);
/* Returns whether config_conceal() has masked a part of the old value. */
bool config_lacks_old_value(const Atoll__Changes__V1__Difference *difference);
/* Masks the secrets in both values, and sets `hidden` then. */
void config_conceal(Atoll__Changes__V1__Difference *difference, bool is_secret, struct atl_arena *arena);

#endif
