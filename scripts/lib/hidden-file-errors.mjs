// Finds the calls of node:fs that turn an error into a result, or report a wrong error. src/node/system/files.ts replaces each.

const rules = [
  [/\bexistsSync\b/g, 'existsSync returns false after every error: use pathExists'],
  [/\bthrowIfNoEntry\b/g, "throwIfNoEntry has Node's own definition of a missing path: use unlessMissing"],
  [
    /\brmSync\b|\bimport \{[^}]*\b(?:rm|exists)\b[^}]*\} from 'node:fs/g,
    'rm, rmSync and exists lose the code of some errors: use removeFile, removeTree or pathExists',
  ],
  [
    /\bmkdir(?:Sync)?\((?:[^()]|\((?:[^()]|\([^()]*\))*\))*?\brecursive\b/g,
    'a recursive mkdir reports EIO and EDQUOT as ENOENT: use makeDirectories',
  ],
]

/**
 * @param {string} path of a file in src/
 * @param {string} code without comments
 * @returns {{ line: number, problem: string }[]}
 */
export function hiddenFileErrors(path, code) {
  if (path.endsWith('.test.ts')) return []
  return rules.flatMap(([pattern, problem]) =>
    [...code.matchAll(pattern)].map((it) => ({
      line: code.slice(0, it.index).split('\n').length,
      problem: `${problem} of src/node/system/files.ts`,
    })),
  )
}
