import { useLayoutEffect, useState } from 'preact/hooks'

/** A value that several components show, and that code outside of components can change. */
export class Store<T> {
  #value: T
  readonly #listeners = new Set<() => void>()

  constructor(value: T) {
    this.#value = value
  }

  get value(): T {
    return this.#value
  }

  set(value: T): void {
    if (Object.is(value, this.#value)) return
    this.#value = value
    for (const listener of [...this.#listeners]) listener()
  }

  subscribe(listener: () => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }
}

export function useStore<T>(store: Store<T>): T {
  const [, setRendered] = useState(store.value)
  useLayoutEffect(() => {
    const update = () => setRendered(store.value)
    update()
    return store.subscribe(update)
  }, [store])
  return store.value
}
