/* The files in the tree with the state of backup jobs: one atoll.backup.v1.JobState for each job. */
#ifndef ATL_PURE_JOB_STATE_H
#define ATL_PURE_JOB_STATE_H

#define ATL_JOB_STATE_FOLDER ".state/backup/jobs/"

#endif
