/* The text of catalogue.cfg, which the build embeds. */
#ifndef STORAGE_IMAGES_CATALOGUE_TEXT_H
#define STORAGE_IMAGES_CATALOGUE_TEXT_H

extern const char storage_catalogue_text[];

#endif
