# The channels of opentofu-channel. The first leaves out all that is optional, except the freshness and the tags.

variable "freshness" { default = null }
variable "tags" {
  type    = map(string)
  default = { team = "data", stage = "new" }
}

resource "aws_msk_channel" "archive" {
  channel_name = "archive"
  cluster_arn  = aws_msk_cluster.shop.arn
  tags         = var.tags

  topic_configuration {
    topic_arn = aws_msk_topic.orders.arn
    record_converter { value_converter = "STRING" }
  }

  s3_destination {
    service_execution_role_arn = "arn:aws:iam::000000000000:role/unused"
    data_freshness_in_seconds  = var.freshness
    dead_letter_queue_s3 { bucket_arn = "arn:aws:s3:::letters" }
    storage {
      bucket_arn       = "arn:aws:s3:::archive"
      compression_type = "NONE"
      storage_class    = "STANDARD"
    }
  }
}

resource "aws_msk_channel" "lake" {
  channel_name = "lake"
  cluster_arn  = aws_msk_cluster.shop.arn
  tags         = var.tags

  topic_configuration {
    topic_arn = aws_msk_topic.orders.arn
    record_converter { value_converter = "JSON" }
    record_schema { gsr_arn = "arn:aws:glue:us-east-1:000000000000:schema/shop/order" }
  }

  iceberg_destination {
    service_execution_role_arn = "arn:aws:iam::000000000000:role/unused"
    data_freshness_in_seconds  = var.freshness
    append_only                = true
    catalog { warehouse_location = "arn:aws:s3tables:eu-test-1:123456789012:bucket/lake" }
    dead_letter_queue_s3 { bucket_arn = "arn:aws:s3:::letters" }
    schema_evolution { enable_schema_evolution = false }
    table_creation { enable_table_creation = true }
    destination_table {
      destination_database_name = "sales"
      destination_table_name    = "orders"
      partition_spec {
        partition_strategy = "TIME_HOUR"
        source { source_name = "placed" }
      }
    }
  }
}
