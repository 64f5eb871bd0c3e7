// The controls of a list that the server searches, sorts and pages. Their state is in the URL.
import { count } from '../../lib/format.ts'
import { navigate, useLocation } from '../../lib/router.ts'
import { Button, SearchField, SelectField } from '../../ui/index.ts'

const pageSize = 50

export interface SortChoice {
  readonly value: string
  readonly label: string
  readonly order: 'asc' | 'desc'
}

export interface ServerList {
  readonly search: string
  readonly sort: string
  readonly offset: number
  readonly sorts: readonly SortChoice[]
  /** The API's query parameters. */
  readonly query: Record<string, string>
  /** Returns to the first page, unless it sets the page. An empty value removes the parameter. */
  readonly set: (name: string, value: string) => void
}

/** The first choice is the default order. */
export function useServerList(sorts: readonly [SortChoice, ...SortChoice[]]): ServerList {
  const url = useLocation()
  const search = url.searchParams.get('search') ?? ''
  const { value: sort, order } = sorts.find((it) => it.value === url.searchParams.get('sort')) ?? sorts[0]
  const page = url.searchParams.get('page') ?? ''
  const offset = /^[1-9]\d{0,6}$/.test(page) ? (Number(page) - 1) * pageSize : 0
  const set = (name: string, value: string): void => {
    const next = new URL(location.href)
    next.searchParams.delete('page')
    if (value === '') next.searchParams.delete(name)
    else next.searchParams.set(name, value)
    navigate(next.pathname + next.search, { replace: name !== 'page' })
  }
  return { search, sort, offset, sorts, set, query: { search, sort, order, offset: String(offset), limit: String(pageSize) } }
}

export function ListControls({ list, label }: { readonly list: ServerList; readonly label: string }) {
  return (
    <>
      <SearchField label={label} value={list.search} onValue={(it) => list.set('search', it)} />
      <SelectField label="Sort by" value={list.sort} onValue={(it) => list.set('sort', it)} options={list.sorts} />
    </>
  )
}

export function Pager({ list: { offset, set }, total }: { readonly list: ServerList; readonly total: number }) {
  if (offset === 0 && total <= pageSize) return null
  const page = offset / pageSize + 1
  const lastPage = Math.max(1, Math.ceil(total / pageSize))
  return (
    <nav class="row" aria-label="Pages">
      <span class="grow muted small num">
        {page > lastPage
          ? 'This page is past the end.'
          : `${count(offset + 1)}–${count(Math.min(total, offset + pageSize))} of ${count(total)}`}
      </span>
      <Button small disabled={page === 1} onClick={() => set('page', String(Math.min(lastPage, page - 1)))}>
        Previous
      </Button>
      <Button small disabled={page >= lastPage} onClick={() => set('page', String(page + 1))}>
        Next
      </Button>
    </nav>
  )
}
