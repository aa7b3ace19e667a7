/* The warnings about all files of the tree that people write. A file is checked once per revision. */
#ifndef CONFIG_CORE_TREE_FAULTS_H
#define CONFIG_CORE_TREE_FAULTS_H

#include "core/tree/tree.h"
#include "pure/access/acl.h"
#include "pure/formats/warnings.h"

constexpr int CONFIG_FAULTS_LISTED = 30;   /* lines of one list */
constexpr int CONFIG_FAULTS_GUESTS = 1024; /* faulty guests that one list looks at */

/* Adds the warnings of the reader of that path. Returns false if `atoll store` does not check the file. */
bool config_file_check(const char *path, const void *bytes, size_t size, struct atl_warnings *warnings);

struct config_faults;

struct config_faults *config_faults_new(void);
void config_faults_free(struct config_faults **faults);

/* Replaces the warnings about a guest with copies of these. */
void config_faults_guest(struct config_faults *faults, uint32_t vmid, const struct atl_warnings *warnings);

struct config_fault_list {
    const char *lines[CONFIG_FAULTS_LISTED]; /* borrowed until the next call */
    size_t count;
    bool more;
};

/* Lists the first warnings of each file that the subject may read. Guests without warnings cost nothing. */
struct config_fault_list config_faults_list(struct config_faults *faults, const struct config_tree *tree,
                                            struct atl_subject *subject);

#endif
