// Steps that continue "Survive hot reloading" in docs/build/client.md. They load its module three times, as a development server would.
// Only the last version may get the record.
const consumer = `
const version = new URL(import.meta.url).search
client.consume({ group: 'greeter', topics: ['reloads'] }, async ({ value }) => {
  console.log(version, 'got', String(value))
  await client.close()
})
`
const server = `await import('./reloadable.mjs?edit=1')
await import('./reloadable.mjs?edit=2')
const { client } = await import('./reloadable.mjs?edit=3')
await client.send('reloads', { value: 'hello' })
`

export const reloadSteps = [
  { lead: 'Append to `reloadable.mjs`:', language: 'js', code: consumer },
  { lead: 'Save as `reload.mjs`:', language: 'js', code: server },
  { lead: '', language: 'sh', code: 'npx odradek topic create reloads --if-not-exists\nnode reload.mjs\n' },
  { lead: '', language: 'text', code: '…\n?edit=3 got hello\n' },
].map((block) => ({ heading: 'Survive hot reloading', ...block }))
