/* page.h - the web console's Avro decoder. */
#ifndef HOST_REGISTRY_PAGE_H
#define HOST_REGISTRY_PAGE_H
#include "src/console/page.h"

page_decoder_new host_page_decoder_new;
#endif
