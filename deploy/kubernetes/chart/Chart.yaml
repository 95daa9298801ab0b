apiVersion: v2
name: stockade
description: Inventory reservation service that never oversells
version: 0.1.0
appVersion: "0.1.0"
