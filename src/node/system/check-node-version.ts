import { nodeVersionProblem } from '../../base/node-version.ts'

/** The first call of a library's entry point. Bun and Deno name a version of Node that says little about their features. @throws Error */
export function checkNodeVersion(): void {
  const { node, bun, deno } = process.versions
  const problem = bun === undefined && deno === undefined ? nodeVersionProblem(node) : null
  if (problem !== null) throw new Error(problem)
}
