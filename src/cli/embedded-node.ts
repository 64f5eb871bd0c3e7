// The program that `startNode()` runs. It shares the bundle of `odradek server`.
import { runEmbedded } from './server-command.ts'

process.once('message', runEmbedded)
