// Joins the declarations of several documents. Their conflicts were refused before.
import { keyOf } from '../../acls.ts'
import type { DeclaredUser, Resources } from '../declared.ts'

export function unite(parts: readonly Resources[]): Resources {
  const joined = <T>(listOf: (part: Resources) => readonly T[] | undefined): T[] | undefined =>
    parts.some((it) => listOf(it) !== undefined) ? parts.flatMap((it) => listOf(it) ?? []) : undefined
  const clusters = parts.flatMap((it) => it.cluster ?? [])
  return {
    cluster: clusters[0] && {
      place: clusters.map((it) => it.place).join(', '),
      config: new Map(clusters.flatMap((it) => [...it.config])),
      written: new Map(clusters.flatMap((it) => [...(it.written ?? [])])),
    },
    queues: joined((it) => it.queues),
    topics: joined((it) => it.topics),
    users: unitePrincipals(joined((it) => it.users)),
    groups: unitePrincipals(joined((it) => it.groups)),
    quotas: joined((it) => it.quotas),
  }
}

function unitePrincipals(declared: readonly DeclaredUser[] | undefined): DeclaredUser[] | undefined {
  if (declared === undefined) return undefined
  return Array.from(
    Map.groupBy(declared, (it) => it.name),
    ([name, same]) => {
      if (same.length === 1) return { name, ...same[0] }
      const withAcls = same.filter((it) => it.acls !== undefined)
      const acls = new Map(withAcls.flatMap((it) => it.acls ?? []).map((it) => [keyOf(it), it]))
      return {
        name,
        place: same.map((it) => it.place).join(', '),
        password: same.find((it) => it.password !== undefined)?.password,
        acls: withAcls.length === 0 ? undefined : [...acls.values()],
        aclPlaces: withAcls.flatMap((it) => it.place ?? []),
      }
    },
  )
}
