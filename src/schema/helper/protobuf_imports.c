/* protobuf_imports.c - see protobuf_imports.h. google/type has the definitions of Google APIs (Apache License 2.0). */
#include "schema/helper/protobuf_imports.h"

#include <stddef.h>
#include <string.h>

#define PROTO3 "syntax = \"proto3\"; "
#define GOOGLE_TYPE PROTO3 "package google.type; "
#define IMPORT(name) "import \"google/protobuf/" name ".proto\"; "
#define META(kind, name) "extend google.protobuf." kind "Options { Meta " name "_meta = 1088; } "

static const struct {
	const char *name, *text;
} files[] = {
	{ "confluent/meta.proto", PROTO3 "package confluent; " IMPORT("descriptor")
	  "message Meta { string doc = 1; map<string, string> params = 2; repeated string tags = 3; "
	  "repeated Rule rules = 4; } "
	  "message Rule { string name = 1; string doc = 2; string expr = 3; string sql = 4; } "
	  META("File", "file") META("Message", "message") META("Field", "field") META("Enum", "enum")
	  META("EnumValue", "enum_value") },
	{ "confluent/type/variant.proto", PROTO3 "package confluent.type; "
						 "message Variant { bytes metadata = 1; bytes value = 2; }" },
	{ "confluent/type/decimal.proto", PROTO3 "package confluent.type; "
	  "message Decimal { bytes value = 1; uint32 precision = 2; int32 scale = 3; }" },
	{ "google/type/calendar_period.proto", GOOGLE_TYPE
	  "enum CalendarPeriod { CALENDAR_PERIOD_UNSPECIFIED = 0; DAY = 1; WEEK = 2; FORTNIGHT = 3; MONTH = 4; "
	  "QUARTER = 5; HALF = 6; YEAR = 7; }" },
	{ "google/type/color.proto", GOOGLE_TYPE IMPORT("wrappers")
	  "message Color { float red = 1; float green = 2; float blue = 3; google.protobuf.FloatValue alpha = 4; "
	  "}" },
	{ "google/type/date.proto", GOOGLE_TYPE
	  "message Date { int32 year = 1; int32 month = 2; int32 day = 3; }" },
	{ "google/type/datetime.proto", GOOGLE_TYPE IMPORT("duration")
	  "message DateTime { int32 year = 1; int32 month = 2; int32 day = 3; int32 hours = 4; "
	  "int32 minutes = 5; int32 seconds = 6; int32 nanos = 7; "
	  "oneof time_offset { google.protobuf.Duration utc_offset = 8; TimeZone time_zone = 9; "
	  "} } message TimeZone { string id = 1; string version = 2; }" },
	{ "google/type/dayofweek.proto", GOOGLE_TYPE
	  "enum DayOfWeek { DAY_OF_WEEK_UNSPECIFIED = 0; MONDAY = 1; TUESDAY = 2; WEDNESDAY = 3; THURSDAY = 4; "
	  "FRIDAY = 5; SATURDAY = 6; SUNDAY = 7; }" },
	{ "google/type/decimal.proto", GOOGLE_TYPE
	  "message Decimal { string value = 1; }" },
	{ "google/type/expr.proto", GOOGLE_TYPE
	  "message Expr { string expression = 1; string title = 2; string description = 3; string location = 4; }" },
	{ "google/type/fraction.proto", GOOGLE_TYPE
	  "message Fraction { int64 numerator = 1; int64 denominator = 2; }" },
	{ "google/type/interval.proto", GOOGLE_TYPE IMPORT("timestamp")
	  "message Interval { google.protobuf.Timestamp start_time = 1; google.protobuf.Timestamp end_time = 2; }" },
	{ "google/type/latlng.proto", GOOGLE_TYPE
	  "message LatLng { double latitude = 1; double longitude = 2; }" },
	{ "google/type/localized_text.proto", GOOGLE_TYPE
	  "message LocalizedText { string text = 1; string language_code = 2; }" },
	{ "google/type/money.proto", GOOGLE_TYPE
	  "message Money { string currency_code = 1; int64 units = 2; int32 nanos = 3; }" },
	{ "google/type/month.proto", GOOGLE_TYPE
	  "enum Month { MONTH_UNSPECIFIED = 0; JANUARY = 1; FEBRUARY = 2; MARCH = 3; APRIL = 4; MAY = 5; "
	  "JUNE = 6; JULY = 7; AUGUST = 8; SEPTEMBER = 9; OCTOBER = 10; NOVEMBER = 11; DECEMBER = 12; }" },
	{ "google/type/phone_number.proto", GOOGLE_TYPE
	  "message PhoneNumber { message ShortCode { string region_code = 1; string number = 2; "
	  "} oneof kind { string e164_number = 1; ShortCode short_code = 2; } string extension = 3; }" },
	{ "google/type/postal_address.proto", GOOGLE_TYPE
	  "message PostalAddress { int32 revision = 1; string region_code = 2; string language_code = 3; "
	  "string postal_code = 4; string sorting_code = 5; string administrative_area = 6; string locality = 7; "
	  "string sublocality = 8; repeated string address_lines = 9; repeated string recipients = 10; "
	  "string organization = 11; }" },
	{ "google/type/quaternion.proto", GOOGLE_TYPE
	  "message Quaternion { double x = 1; double y = 2; double z = 3; double w = 4; }" },
	{ "google/type/timeofday.proto", GOOGLE_TYPE
	  "message TimeOfDay { int32 hours = 1; int32 minutes = 2; int32 seconds = 3; int32 nanos = 4; }" },
};

const char *protobuf_imports_find(const char *name)
{
	for (size_t i = 0; i < sizeof files / sizeof files[0]; i++)
		if (strcmp(files[i].name, name) == 0)
			return files[i].text;
	return NULL;
}
