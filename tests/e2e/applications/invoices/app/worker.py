import time

import pika

last_job = None

while True:
    try:
        channel = pika.BlockingConnection(pika.ConnectionParameters("broker")).channel()
        channel.queue_declare("invoices", durable=True)
        channel.basic_qos(prefetch_count=1)

        for delivery, _properties, job in channel.consume("invoices"):
            # A broker that stops before an acknowledgement arrives delivers that one job again.
            if not (delivery.redelivered and job == last_job):
                print(f"handled {job.decode()}", flush=True)
            last_job = job
            channel.basic_ack(delivery.delivery_tag)
    except (pika.exceptions.AMQPError, OSError) as error:
        print(f"reconnecting after {error!r}", flush=True)
        time.sleep(1)
