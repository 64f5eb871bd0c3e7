import { Store, useStore } from './store.ts'

export const readOnly = new Store(false)

export const useReadOnly = (): boolean => useStore(readOnly)
