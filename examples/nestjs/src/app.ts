import { type INestMicroservice, Module } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { ClientsModule, type MicroserviceOptions, Transport } from '@nestjs/microservices'
import { Partitioners } from 'kafkajs'
import { BillingController, KAFKA } from './billing.controller.js'

@Module({ controllers: [BillingController] })
class BillingModule {}

export function createApp(brokers: string[]): Promise<INestMicroservice> {
  const options = {
    client: { clientId: 'billing', brokers },
    producer: { createPartitioner: Partitioners.DefaultPartitioner },
    // kafkajs finishes its idle fetch before it disconnects, which takes 5 s by default.
    consumer: { groupId: 'billing', maxWaitTimeInMs: 100 },
  }
  const clients = ClientsModule.register([{ name: KAFKA, transport: Transport.KAFKA, options: { ...options, producerOnlyMode: true } }])
  const root = { module: BillingModule, imports: [clients] }
  return NestFactory.createMicroservice<MicroserviceOptions>(root, { transport: Transport.KAFKA, options })
}
