/* Names that backup-agent and atoll-backup-store share. The paths are formats for the state folder. */
#ifndef BACKUP_STORE_STATE_H
#define BACKUP_STORE_STATE_H

#define BACKUP_STORES_FILE "%s/backup-agent/stores.json"
#define BACKUP_CERT_FILE   "%s/backup-agent/server.pem"
#define BACKUP_KEY_FILE    "%s/backup-agent/server.key"
/* Also takes the store. The file exists while a collection is due. */
#define BACKUP_GARBAGE_FILE "%s/backup-agent/garbage-%s"
/* Also takes the store. The file exists from a verification that finds damage until a complete one passes. */
#define BACKUP_DAMAGE_FILE  "%s/backup-agent/damage-%s"

#define BACKUP_TASK_PREFIX  "store"
#define BACKUP_TASK_CREATE  "storecreate"
#define BACKUP_TASK_CONNECT "storeconnect"
#define BACKUP_TASK_GC      "storegc"
#define BACKUP_TASK_VERIFY  "storeverify"
#define BACKUP_TASK_PRUNE   "storeprune"
#define BACKUP_TASK_DELETE  "storedelete"
#define BACKUP_TASK_RETURN  "storereturn"
#define BACKUP_TASK_MOVE    "storemove"
#define BACKUP_TASK_OWNER   "storeowner"
#define BACKUP_TASK_REFRESH "storerefresh"
#define BACKUP_TASK_SYNC    "storesync" /* its id is STORE+JOB */

#endif
