// Writes a changed client address into the configuration in a host's folder.
import { readFolderConfig, writeFolder } from './cluster-directory.ts'
import { type ClusterDescription, clientAddressOf, type NodeDescription } from './description.ts'
import { configName, generatedName, initialName, serverProperties } from './host-folder.ts'
import { settingsOf, withSettings } from './merge-settings.ts'
import { advertisedKey, withClientListener } from './names.ts'

/** Keeps the user's edits, also those of other listeners. `before` is the stored description. */
export function writeClientAddress(directory: string, before: ClusterDescription, node: NodeDescription): void {
  const previous = before.nodes.find((it) => it.id === node.id) ?? node
  const address = clientAddressOf(before, node)
  const stored = readFolderConfig(directory, node)
  if (stored === null || address === clientAddressOf(before, previous)) return
  const changed = (text: string): string => {
    const value = settingsOf(text).get(advertisedKey)
    return value === undefined ? text : withSettings(text, new Map([[advertisedKey, withClientListener(value, address)]]))
  }
  writeFolder(directory, node, {
    ...(stored.base === null ? { [initialName]: stored.initial ?? stored.text } : {}),
    [configName]: changed(stored.text),
    [generatedName]: changed(stored.base ?? serverProperties(before, previous)),
  })
}
