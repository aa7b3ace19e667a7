/*
 * Crash points, at which tests kill a process between two persistent steps.
 *
 * A test arms points by writing their names into a file, one on each line. When a process reaches the point
 * on the first line, it removes that line and kills itself. With "hold" after the name, it stops until
 * SIGCONT.
 */
#ifndef ATL_IO_CRASH_H
#define ATL_IO_CRASH_H

/* Kills or stops the process if FOLDER/FILE arms this point. `file` may be NULL, which arms nothing. */
void atl_crash_at(const char *folder, const char *file, const char *point);

#endif
