/* java_text.h - numbers and durations as Java writes them. */
#ifndef TOOLS_KAFKA_JAVA_TEXT_H
#define TOOLS_KAFKA_JAVA_TEXT_H

#include <stdbool.h>
#include <stdint.h>

#define JAVA_REAL_BYTES 48

/* Double.toString() or Float.toString(): 1024.0, 0.5, 1.048576E7. Returns `ret`. */
const char *java_format_real(double number, bool is_float, char ret[JAVA_REAL_BYTES]);
/* The durations of Duration.parse() that are not negative, such as PT1H30M and P2DT0.5S. */
bool java_parse_duration(const char *text, int64_t *ret_ms);

#endif
