/* credentials_csv.c - see credentials_csv.h. */
#include "credentials_csv.h"

#include <string.h>

#include "base/conf.h"
#include "base/strings.h"
#include "common.h"

/* A separator between quotes, as in a password, would otherwise shift the keys into the wrong columns. */
static struct str take_field(struct str *row, char separator)
{
	bool is_quoted = false;
	int32_t len = 0;

	for (; len < row->len && (is_quoted || row->p[len] != separator); len++)
		if (row->p[len] == '"' && row->p[0] == '"')
			is_quoted = !is_quoted;
	struct str field = conf_trim((struct str){ row->p, len });
	int32_t taken = len < row->len ? len + 1 : len;

	*row = (struct str){ row->p + taken, row->len - taken };
	if (field.len >= 2 && field.p[0] == '"' && field.p[field.len - 1] == '"')
		return (struct str){ field.p + 1, field.len - 2 };
	return field;
}

static struct str take_row(const char **text)
{
	const char *start = *text + strspn(*text, "\r\n");
	size_t len = strcspn(start, "\r\n");

	*text = start + len;
	return (struct str){ start, (int32_t)len };
}

const char *credentials_csv_convert(const char *text)
{
	/* A spreadsheet may have saved it with another separator. */
	const char *separator = strpbrk(text, ",;\t"), *rest = text;
	struct str names = take_row(&rest);
	struct str values = take_row(&rest);
	struct str key_id = { "", 0 }, secret = { "", 0 };

	while (separator && names.len > 0) {
		struct str name = take_field(&names, *separator);
		struct str value = take_field(&values, *separator);

		if (str_is_nocase(name, "Access key ID"))
			key_id = value;
		if (str_is_nocase(name, "Secret access key"))
			secret = value;
	}
	if (key_id.len <= 0 || secret.len <= 0)
		return text;
	return hosts_format("aws_access_key_id=%.*s\naws_secret_access_key=%.*s\n", key_id.len, key_id.p, secret.len,
			    secret.p);
}
