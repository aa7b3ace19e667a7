/* The letters of any script in names and paths: which are allowed, how wide they are, and their case. */
#ifndef ATL_PURE_LETTERS_H
#define ATL_PURE_LETTERS_H

#include "pure/base/base.h"

/* Returns whether the character steers a terminal, or turns the direction of a text to disguise it. */
bool atl_letter_is_control(int32_t code);

/* Returns the size of the character at `text` if it is beyond ASCII and neither blank nor a control; else 0.
 */
size_t atl_letter_size(const char *text, size_t left);

/* One line without controls, and without a blank at either end. It may be empty. */
bool atl_letters_are_display_name(const char *text, size_t length);

/*
 * An absolute path without "..", of letters, digits, spaces and _.@:+- whose parts neither begin nor end with
 * a space. None of these ends a value in a property string, a mount option or an option of QEMU.
 */
bool atl_letters_are_path(const char *text, size_t length);

/* The columns of a terminal for the character that begins at `text`: 0, 1 or 2. A later byte has 0. */
size_t atl_letter_columns(const char *text);

/* Turns capitals into small letters, except the few whose small letter has another size in bytes. */
void atl_letters_fold(char *text);

#endif
