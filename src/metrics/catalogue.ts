import { scrapeFamilies } from './families/scrape.ts'
import { type FamilyGroup, familyGroup } from './family.ts'

/** Every family except Node's process metrics, in the order of the reference page. */
export const catalogue: readonly FamilyGroup[] = [familyGroup('The scrape', scrapeFamilies)]

const names = new Set(catalogue.flatMap(({ families }) => families.map(({ name }) => name)))

export function isFamilyName(name: string): boolean {
  return names.has(name)
}
