import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { ErrorCode } from '../../protocol/errors.ts'
import { ClassicConsumer, classicGroup, ModernConsumer, stabilize } from './consumer/classic/clients.test.ts'
import { Coordinator } from './consumer/classic/fixture.test.ts'

/** Exceeds the session timeouts of both protocols. */
const pauseMs = 120_000

function classicMember(coordinator: Coordinator): ClassicConsumer {
  const member = new ClassicConsumer(coordinator)
  classicGroup(coordinator, [member])
  return member
}

function consumerMember(coordinator: Coordinator): ModernConsumer {
  const member = new ModernConsumer(coordinator)
  stabilize([member])
  return member
}

for (const [protocol, join] of [
  ['classic', classicMember],
  ['consumer', consumerMember],
] as const) {
  describe(`a coordinator that was paused for longer than a session of the ${protocol} protocol`, () => {
    test('keeps the member until it has read the waiting heartbeat', () => {
      const coordinator = new Coordinator()
      const member = join(coordinator)
      coordinator.pause(pauseMs)
      coordinator.advance(999)
      assert.equal(coordinator.group()?.stateName, 'Stable')
      assert.equal(member.poll(), ErrorCode.NONE)
      coordinator.advance(1_000)
      assert.equal(coordinator.group()?.stateName, 'Stable')
    })

    test('removes a silent member one second after it resumes', () => {
      const coordinator = new Coordinator()
      join(coordinator)
      coordinator.pause(pauseMs)
      coordinator.advance(1_000)
      assert.equal(coordinator.group()?.stateName, 'Empty')
    })
  })
}
