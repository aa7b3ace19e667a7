/* The table of the configuration's files: their form, their objects, their readers and their writers. */
#ifndef ATL_PURE_FILE_KINDS_H
#define ATL_PURE_FILE_KINDS_H

#include "pure/config/marks.h"

enum atl_file_form {
    ATL_FORM_SECTIONS, /* `type: id`, then indented settings */
    ATL_FORM_JOBS,     /* the same; `second_table` describes the sections of the type realm-sync */
    ATL_FORM_SETTINGS, /* `key: value` */
    ATL_FORM_GUEST,    /* the same, with snapshots */
    ATL_FORM_CATALOG, /* an id, then indented lines: `table` describes "map", and `second_table` the others */
    ATL_FORM_FIREWALL,
    ATL_FORM_ACCOUNTS,
    ATL_FORM_NAME, /* the file is one object, and its content is not read */
};

/* Says where the faulty lines of a file appear. */
enum atl_file_check {
    ATL_CHECK_CODEC,  /* in the cluster's status, in `atoll store`, and through files.h in any service */
    ATL_CHECK_STORE,  /* in the status and in `atoll store`; config-store has a reader for the file */
    ATL_CHECK_STATUS, /* in the status; `atoll store` takes the file unchecked */
    ATL_CHECK_NONE,   /* in neither; the firewall has a status of its own */
};

struct atl_file_kind {
    const char *path; /* '*' stands for one name */
    enum atl_file_form form;
    enum atl_file_check check;
    const struct atl_message *table; /* of a section; NULL: the reader of the form knows it */
    const struct atl_message *second_table;
    const char *id_field;  /* of a section file, otherwise NULL */
    const char *id_format; /* where the table has none */
    const char *noun;      /* of a section, in messages */

    /* Every row sets it. The forms of the firewall and of the accounts define further kinds. */
    enum atl_object_kind defines;
    bool has_permissions; /* those on ACL_PATH/ID go with the object */

    /* The kind of its sections in the record of changes. NULL: config-store assigns them to other objects. */
    const char *change;
    /*
     * The REST path of one object, if its changes can be undone. PUT changes the object and DELETE removes
     * it. POST creates it, there or in the parent. With a path for each type: "TYPE=PATH TYPE=PATH".
     */
    const char *routes;

    /*
     * The readers, as in the methods that show the objects. One of the privileges shows the changes of an
     * object; its id follows a final '/' of a longer path. The first privilege shows the faults of the file.
     */
    const char *acl_path;
    const char *privileges;  /* separated by blanks */
    const char *status_path; /* for the faults; default: acl_path */

    /* Services, separated by blanks. config-store, config-fs and the command line may write every file. */
    const char *writers;
};

/* The entry after the last one has no path. */
extern const struct atl_file_kind atl_file_kinds[];

/* Returns NULL for a path without a row. */
const struct atl_file_kind *atl_file_kind_of(const char *path);

/* Returns whether Atoll parses the file, which must therefore be UTF-8. Files in priv/ never count. */
bool atl_file_must_be_utf8(const char *path);

/* In the pattern, '*' stands for one name. */
bool atl_path_matches(const char *pattern, const char *path);

#endif
