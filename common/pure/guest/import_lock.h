/* The lock of an imported guest. Its source may still use the disks, so only the confirmation removes it. */
#ifndef ATL_PURE_IMPORT_LOCK_H
#define ATL_PURE_IMPORT_LOCK_H

#define ATL_IMPORT_LOCK   "import"
#define ATL_IMPORT_ADVICE "when the source of the import is off, run 'atoll import confirm'"
/* Holds the backups through which guests of a running source move. */
#define ATL_IMPORT_STORAGE "atoll-import"

#endif
