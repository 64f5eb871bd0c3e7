import { useMemo, useState } from 'preact/hooks'
import type { SubjectSchema } from '../../../src/admin/http/api/subjects.ts'
import { count, plural, visible } from '../../lib/format.ts'
import { Card, Checkbox, Empty } from '../../ui/index.ts'
import { diffLines } from './line-diff.ts'
import { schemaLines } from './schema-lines.ts'

const contextLines = 5
const tags = { same: 'div', removed: 'del', added: 'ins' } as const

/** Two versions can differ in their references alone. */
function linesOf(version: SubjectSchema): string[] {
  return [...version.references.map((it) => `// Reference ${it.name}: ${it.subject}, version ${it.version}`), ...schemaLines(version)]
}

export function Difference({ from, to }: { from: SubjectSchema; to: SubjectSchema }) {
  const [showsAll, setShowsAll] = useState(false)
  const lines = useMemo(() => diffLines(linesOf(from), linesOf(to)), [from, to])
  const [added = 0, removed = 0] = ['added', 'removed'].map((kind) => lines.filter((it) => it.kind === kind).length)
  const isNear = lines.map((_, at) => lines.slice(Math.max(0, at - contextLines), at + contextLines + 1).some((it) => it.kind !== 'same'))
  return (
    <Card
      title={`Changes from version ${from.version} to ${to.version}`}
      subtitle={`${plural(added, 'line')} added, ${count(removed)} removed`}
      actions={isNear.includes(false) && <Checkbox label="Show all lines" checked={showsAll} onValue={setShowsAll} />}
      flush
    >
      {added + removed === 0 && !showsAll ? (
        <Empty title="No differences" />
      ) : (
        <div class="schema-text schema-diff">
          {lines.map(({ kind, text }, at) => {
            const Line = tags[kind]
            if (!showsAll && !isNear[at]) return isNear[at - 1] !== false && <div class="schema-gap muted">… unchanged lines</div>
            const indent = text.length - text.trimStart().length
            return (
              <Line>
                <span style={{ paddingLeft: `min(${indent}ch, 40%)` }}>{visible(text.slice(indent), { multiline: true })}</span>
              </Line>
            )
          })}
        </div>
      )}
    </Card>
  )
}
