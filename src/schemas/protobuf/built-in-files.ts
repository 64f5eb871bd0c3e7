// The files that a schema can import without a reference, because Confluent's serializers do not register them.
import * as wkt from '@bufbuild/protobuf/wkt'

export const wellKnownFiles = [
  wkt.file_google_protobuf_any,
  wkt.file_google_protobuf_api,
  wkt.file_google_protobuf_cpp_features,
  wkt.file_google_protobuf_descriptor,
  wkt.file_google_protobuf_duration,
  wkt.file_google_protobuf_empty,
  wkt.file_google_protobuf_field_mask,
  wkt.file_google_protobuf_go_features,
  wkt.file_google_protobuf_java_features,
  wkt.file_google_protobuf_source_context,
  wkt.file_google_protobuf_struct,
  wkt.file_google_protobuf_timestamp,
  wkt.file_google_protobuf_type,
  wkt.file_google_protobuf_wrappers,
]

/** Numbers the comma-separated declarations consecutively. */
function numbered(declarations: string, first: number): string {
  return declarations
    .split(',')
    .map((it, index) => `${it} = ${first + index};`)
    .join('')
}

const message = (name: string, fields: string, rest = ''): string => `message ${name} { ${numbered(fields, 1)} ${rest} }`
const enumeration = (name: string, values: string): string => `enum ${name} { ${numbered(values, 0)} }`
const imports = (name: string): string => `import "google/protobuf/${name}.proto";`

const googleTypes = {
  calendar_period: enumeration('CalendarPeriod', 'CALENDAR_PERIOD_UNSPECIFIED, DAY, WEEK, FORTNIGHT, MONTH, QUARTER, HALF, YEAR'),
  color: imports('wrappers') + message('Color', 'float red, float green, float blue, google.protobuf.FloatValue alpha'),
  date: message('Date', 'int32 year, int32 month, int32 day'),
  datetime:
    imports('duration') +
    message(
      'DateTime',
      'int32 year, int32 month, int32 day, int32 hours, int32 minutes, int32 seconds, int32 nanos',
      'oneof time_offset { google.protobuf.Duration utc_offset = 8; TimeZone time_zone = 9; }',
    ) +
    message('TimeZone', 'string id, string version'),
  dayofweek: enumeration('DayOfWeek', 'DAY_OF_WEEK_UNSPECIFIED, MONDAY, TUESDAY, WEDNESDAY, THURSDAY, FRIDAY, SATURDAY, SUNDAY'),
  decimal: message('Decimal', 'string value'),
  expr: message('Expr', 'string expression, string title, string description, string location'),
  fraction: message('Fraction', 'int64 numerator, int64 denominator'),
  interval: imports('timestamp') + message('Interval', 'google.protobuf.Timestamp start_time, google.protobuf.Timestamp end_time'),
  latlng: message('LatLng', 'double latitude, double longitude'),
  localized_text: message('LocalizedText', 'string text, string language_code'),
  money: message('Money', 'string currency_code, int64 units, int32 nanos'),
  month: enumeration(
    'Month',
    'MONTH_UNSPECIFIED, JANUARY, FEBRUARY, MARCH, APRIL, MAY, JUNE, JULY, AUGUST, SEPTEMBER, OCTOBER, NOVEMBER, DECEMBER',
  ),
  phone_number: `message PhoneNumber {
    ${message('ShortCode', 'string region_code, string number')}
    oneof kind { string e164_number = 1; ShortCode short_code = 2; }
    string extension = 3;
  }`,
  postal_address: message(
    'PostalAddress',
    `int32 revision, string region_code, string language_code, string postal_code, string sorting_code, string administrative_area,
    string locality, string sublocality, repeated string address_lines, repeated string recipients, string organization`,
  ),
  quaternion: message('Quaternion', 'double x, double y, double z, double w'),
  timeofday: message('TimeOfDay', 'int32 hours, int32 minutes, int32 seconds, int32 nanos'),
}

const file = (packageName: string, body: string): string => `syntax = "proto3"; package ${packageName}; ${body}`
const meta = message('Meta', 'string doc', 'map<string, string> params = 2; repeated string tags = 3; repeated Rule rules = 4;')
const rule = message('Rule', 'string name, string doc, string expr, string sql')
const metaOptions = Object.entries({ File: 'file', Message: 'message', Field: 'field', Enum: 'enum', EnumValue: 'enum_value' }).map(
  ([target, name]) => `extend google.protobuf.${target}Options { Meta ${name}_meta = 1088; }`,
)
const confluentDecimal = file('confluent.type', message('Decimal', 'bytes value, uint32 precision, int32 scale'))

export const builtInTexts: ReadonlyMap<string, string> = new Map([
  ...Object.entries(googleTypes).map(([name, body]) => [`google/type/${name}.proto`, file('google.type', body)] as const),
  ['confluent/meta.proto', file('confluent', imports('descriptor') + meta + rule + metaOptions.join(''))],
  ['confluent/type/decimal.proto', confluentDecimal],
  ['confluent/types/decimal.proto', confluentDecimal],
  ['confluent/type/variant.proto', file('confluent.type', message('Variant', 'bytes metadata, bytes value'))],
])
