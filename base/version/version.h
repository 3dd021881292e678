/* version.h - the version of this build. */
#ifndef RK_VERSION_H
#define RK_VERSION_H

/* RELEASE+TIME.gCOMMIT, or only the release; see README.md. Kafka rejects the "+" in a client's software version, so
 * requests use PACKAGE_VERSION. */
extern const char rk_version[];
#endif
