import type { ComponentChildren } from 'preact'
import { visible } from '../lib/format.ts'

export type Tone = 'neutral' | 'ok' | 'warn' | 'bad' | 'info'

const CIRCLE = 'M8 1.5a6.5 6.5 0 1 0 0 13 6.5 6.5 0 0 0 0-13z'
const ICONS: Readonly<Record<Tone, string>> = {
  neutral: `${CIRCLE}M5.5 8h5`,
  ok: `${CIRCLE}M5.2 8.2l2 2 3.6-4`,
  warn: 'M8 1.8 14.8 13.8H1.2zM8 6.4v3M8 11.6v.1',
  bad: `${CIRCLE}M5.8 5.8l4.4 4.4m0-4.4-4.4 4.4`,
  info: `${CIRCLE}M8 7.5V11M8 5v.1`,
}

export function Icon({ path }: { path: string }) {
  return (
    <svg class="icon" viewBox="0 0 16 16" aria-hidden="true">
      <path d={path} />
    </svg>
  )
}

/** Each tone has its own shape, so colour is never the only signal. */
export const ToneIcon = ({ tone }: { tone: Tone }) => <Icon path={ICONS[tone]} />

export function Badge({ tone = 'neutral', title, children }: { tone?: Tone | undefined; title?: string; children: ComponentChildren }) {
  return (
    <span class={`badge tone-${tone}`} title={title}>
      {children}
    </span>
  )
}

/** Text that a user or a client chose. */
export const Text = ({ value }: { value: string }) => <bdi class="text">{visible(value)}</bdi>

export const Stats = ({ children }: { children: ComponentChildren }) => <dl class="stats">{children}</dl>

export function Stat(props: { label: string; value: ComponentChildren; hint?: ComponentChildren; tone?: Tone | undefined }) {
  const { label, value, hint, tone = 'neutral' } = props
  return (
    <div class={`stat tone-${tone}`}>
      <dt>{label}</dt>
      <dd class="stat-value">
        {value}
        {(tone === 'warn' || tone === 'bad') && <ToneIcon tone={tone} />}
      </dd>
      {hint && <dd class="small muted">{hint}</dd>}
    </div>
  )
}

export function Facts({ items }: { items: readonly (readonly [string, ComponentChildren])[] }) {
  return (
    <dl class="facts">
      {items.map(([label, value]) => (
        <div key={label}>
          <dt>{label}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  )
}

interface ReplicasProps {
  readonly replicas: readonly number[]
  readonly isr?: readonly number[]
  readonly leader?: number | null | undefined
}

/** The leader is filled, an in-sync follower is plain, and a replica outside the ISR has a dashed border. */
export function Replicas({ replicas, isr = replicas, leader }: ReplicasProps) {
  return (
    <span class="replicas">
      {replicas.map((id) => {
        const [role, words] = id === leader ? ['leader', 'leader'] : isr.includes(id) ? ['follower', 'in sync'] : ['lagging', 'not in sync']
        return (
          <span key={id} class={`replica ${role}`} role="img" aria-label={`Broker ${id}: ${words}`} title={`Broker ${id}: ${words}`}>
            {id}
          </span>
        )
      })}
    </span>
  )
}

export function Progress({ label, value, max, tone = 'info' }: { label: string; value: number; max: number; tone?: Tone | undefined }) {
  const percent = max <= 0 ? 0 : Math.round(Math.min(1, Math.max(0, value / max)) * 100)
  return (
    <div class={`progress tone-${tone}`} role="progressbar" aria-label={label} aria-valuenow={percent}>
      <div style={{ width: `${percent}%` }} />
    </div>
  )
}
