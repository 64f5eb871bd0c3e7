import * as library from 'odradek/client'
import { closesInHandlers, everyCodec } from './scenarios.cjs'

await everyCodec(library)
await closesInHandlers(library)
console.log('done')
