import { type Command, InvalidArgumentError, Option } from 'commander'
import { integerParser, listOption, parseDuration, parsePartition, parsePartitions, parsePosition, parseTime } from '../option-parsers.ts'
import { clusterCommand, type Run, withDecodeOptions } from './command.ts'
import type { ConsumeFlags } from './consume-action.ts'
import type { ProduceFlags } from './produce-action.ts'

function parseSeparator(text: string): string {
  if (text === '') throw new InvalidArgumentError('Expected at least one character.')
  return text === '\\t' ? '\t' : text
}

function encodeOption(flags: string, description: string): Option {
  return new Option(flags, description).implies({ encode: true })
}

const produceExamples = `
Examples:
  echo hello | odradek produce greetings
  echo 'alice:{"item":"tea"}' | odradek produce orders -K :
  odradek produce orders -i json < records.jsonl`

export function addRecordCommands(program: Command, run: Run): void {
  clusterCommand(program, 'produce', 'write each line of standard input to a topic')
    .addHelpText('after', produceExamples)
    .argument('<topic>', 'name of the topic')
    .addOption(
      new Option('-i, --input <format>', 'text: a line is a value; json: records as from consume -o json or kcat -J')
        .choices(['text', 'json'])
        .default('text'),
    )
    .option('--raw', 'binary input: only LF ends a line, and no warning or schema applies')
    .option('-k, --key <key>', 'key of the records')
    .addOption(
      new Option('-K, --key-separator <text>', 'split each line into key and value at this text; \\t is a tab')
        .argParser(parseSeparator)
        .conflicts('key'),
    )
    .addOption(listOption('-H, --header <name=value>', 'add a header to the records (repeatable)').default([], 'none'))
    .option('-p, --partition <n>', 'partition of the records (default: by key)', parsePartition)
    .addOption(new Option('--keep-partition', 'with -i json, use the partition of each input record').conflicts('partition'))
    .addOption(
      new Option('-z, --compression <codec>', 'compression codec').choices(['none', 'gzip', 'snappy', 'lz4', 'zstd']).default('none'),
    )
    .addOption(encodeOption('--schema-registry <url>', 'encode JSON input as Avro, Protobuf or JSON Schema with this registry'))
    .option('--encode', "the same, with the registry of --command-config or the cluster's own")
    .option('--no-encode', "write text unchanged, although the cluster's registry has the subject <topic>-value")
    .addOption(encodeOption('--value-schema <subject>', 'subject or subject@version of the values, or none (default: <topic>-value)'))
    .addOption(encodeOption('--key-schema <subject>', 'subject or subject@version of the keys (default: none)'))
    .addOption(
      encodeOption('--value-schema-file <file>', 'encode the values with this .avsc, .proto or .json file, without a schema id').conflicts(
        'valueSchema',
      ),
    )
    .addOption(encodeOption('--key-schema-file <file>', 'the same for the keys').conflicts('keySchema'))
    .addOption(encodeOption('--value-message <name>', 'Protobuf message of the values (default: the first)'))
    .addOption(encodeOption('--key-message <name>', 'Protobuf message of the keys (default: the first)'))
    .action((topic: string, flags: ProduceFlags, command: Command) =>
      run(command, async (context) => (await import('./produce-action.ts')).produce(context, topic, flags)),
    )

  const consume = clusterCommand(program, 'consume', 'print the records of topics', ['text', 'json'])
    .argument('<topic...>', 'names of the topics')
    .addOption(
      new Option('-g, --group <group>', 'join this consumer group, resume at its offsets, and commit the printed records').conflicts(
        'partition',
      ),
    )
    .option(
      '--from <position>',
      'start, end, an offset, -N for the last N offsets, or a time (default: end; start with --to-end)',
      parsePosition,
    )
    .addOption(new Option('--from-beginning', 'same as --from start').conflicts('from'))
    .addOption(
      new Option('--until <time>', 'print only records with an earlier timestamp; implies --to-end')
        .argParser(parseTime)
        .implies({ toEnd: true })
        .conflicts('group'),
    )
    .option('-n, --max-records <n>', 'exit after this many records', integerParser(1, Number.MAX_SAFE_INTEGER))
    .option('-e, --to-end', 'exit at the current end of the topic')
    .option('--idle-timeout <duration>', 'exit when no record has arrived for this time', parseDuration)
    .option('-p, --partition <n,…>', 'partitions to read (repeatable; default: all)', parsePartitions)
    .addOption(
      new Option('--isolation-level <level>', 'read_uncommitted also prints open and aborted transactions')
        .choices(['read_uncommitted', 'read_committed'])
        .default('read_committed'),
    )
    .option('-K, --key-separator <text>', 'print the key and this text before each value; \\t is a tab', parseSeparator)
    .addOption(
      new Option(
        '-f, --format <string>',
        'as in kcat: %t topic, %p partition, %o offset, %T timestamp, %k key, %s value, %h headers, \\n',
      ).conflicts('keySeparator'),
    )
    .addOption(
      new Option('--null-text <text>', 'print this for a null key or value (default: null in a terminal, otherwise nothing)').conflicts(
        'format',
      ),
    )
    .option('--raw', 'print the stored bytes: no schema applies, and a terminal gets no escapes')
  withDecodeOptions(consume).action((topics: string[], flags: ConsumeFlags, command: Command) =>
    run(command, async (context) => (await import('./consume-action.ts')).consume(context, topics, flags)),
  )
}
